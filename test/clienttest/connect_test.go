package clienttest_test

import (
	"bufio"
	"errors"
	"net/http"
	"net/http/httptest"
	"os/exec"
	"strings"
	"testing"
	"time"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/internal/testkit"
	"github.com/mpreg/mpreg/internal/testkit/nodetest"
)

// TestPrivateCA checks the documented ways to trust a cluster's CA, and the hints that lead to them.
func TestPrivateCA(t *testing.T) {
	ca := testkit.NewCA(t)
	cert, key := ca.Issue("node")
	s := nodetest.Serve(t, mpreg.Config{TLSCert: cert, TLSKey: key}, mpreg.WithAuthenticator(mpreg.TokenHolder(mpreg.Identity{}, "secret")))
	mutual := nodetest.Serve(t, mpreg.Config{TLSCert: cert, TLSKey: key, TLSClientCA: ca.File})
	plain := strings.Replace(s.URL(), "wss", "ws", 1)
	eachLanguage(t, func(t *testing.T, l language) {
		for _, row := range []struct {
			language string
			env      []string
			want     string
		}{
			{"JavaScript", []string{"NODE_EXTRA_CA_CERTS=" + ca.File}, "connected\n"},
			{"Python", []string{"SSL_CERT_FILE=" + ca.File}, "connected\n"},
			{"Python", []string{"TEST_CA=" + ca.File, "MPREG_TOKEN=secret\n"}, "connected\n"},
			{"Python", []string{"SSL_CERT_FILE=" + ca.File, "MPREG_URL=" + mutual.URL()}, "requires a client certificate, set MPREG_TLS_CERT"},
			{"Python", nil, "; to trust a private CA, set SSL_CERT_FILE"},
			{"Python", []string{"MPREG_URL=" + plain}, "; if the node uses TLS, use wss://"},
			{"Python", []string{"MPREG_URL=" + strings.Replace(plain, "//", "//user:pw@", 1) + "/?k=v"}, "cannot connect to " + plain + "/: "},
		} {
			if row.language != l.name {
				continue
			}
			cmd := l.script("connect")
			cmd.Env = append(append(cmd.Env, "MPREG_URL="+s.URL(), "MPREG_TOKEN=secret"), row.env...)
			if out, err := cmd.CombinedOutput(); err != nil || !strings.Contains(string(out), row.want) {
				t.Errorf("%s with %q: got %q, %v, want %q", l.name, row.env, out, err, row.want)
			}
		}
	})
}

// A handshake without the header Upgrade gets the web UI, or status 426 from a node that has none.
func TestProxyWithoutUpgrade(t *testing.T) {
	eachLanguage(t, func(t *testing.T, l language) {
		for _, status := range []int{http.StatusOK, http.StatusUpgradeRequired} {
			server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(status) }))
			cmd := l.script("connect")
			cmd.Env = append(cmd.Env, "MPREG_URL=ws"+strings.TrimPrefix(server.URL, "http"))
			out, _ := cmd.CombinedOutput()
			server.Close()
			if want := "any proxy forwards the headers Upgrade"; !strings.Contains(string(out), want) {
				t.Errorf("status %d: got %q, want %q", status, out, want)
			}
		}
	})
}

// pythonWorker starts connect.py as a worker. next returns the next line of its standard error, or "" at its end.
func pythonWorker(t *testing.T, env ...string) (next func() string) {
	t.Helper()
	script := inPython(t).script("connect")
	cmd := exec.CommandContext(t.Context(), script.Path, append(script.Args[1:], "worker")...)
	cmd.Env = append(script.Environ(), env...)
	stderr, err := cmd.StderrPipe()
	testkit.Must(t, err)
	testkit.Must(t, cmd.Start())
	limit := time.AfterFunc(patience, func() { _ = cmd.Process.Kill() })
	t.Cleanup(func() {
		killed := !limit.Stop()
		if killed {
			t.Error("the worker hung, and was killed")
		}
		_ = cmd.Wait() // the test's context kills it
	})
	lines := bufio.NewReader(stderr)
	return func() string {
		line, _ := lines.ReadString('\n')
		return line
	}
}

// TestPythonWorkerRetries checks that a worker reports a failure to connect once, and then its recovery.
func TestPythonWorkerRetries(t *testing.T) {
	listener, url := testkit.Listen(t)
	t.Cleanup(func() { _ = listener.Close() })
	failAttempt := func() {
		accepted := testkit.Within(t, "a connection from the worker", testkit.Later(listener.Accept))
		testkit.Must(t, accepted.Err)
		testkit.Must(t, accepted.Value.Close())
	}
	next := pythonWorker(t, "MPREG_URL="+url)
	failAttempt()
	if line := next(); !strings.HasPrefix(line, "mpreg: cannot connect to "+url+": ") || !strings.HasSuffix(line, "; retrying\n") {
		t.Fatalf("got %q, want the prefix %q and the suffix %q", line, "mpreg: cannot connect to "+url+": ", "; retrying\n")
	}
	failAttempt()
	s := nodetest.Serve(t, mpreg.Config{}, mpreg.WithListener(listener))
	if line := next(); line != "mpreg: connected and registered\n" {
		t.Fatalf("got %q, want %q", line, "mpreg: connected and registered\n")
	}

	s.MustRegister("div", func() error { return errors.New("division by zero") })
	_, err := s.Client().Call(t.Context(), "outer") // whose decorator has no parentheses
	if err == nil || !strings.Contains(err.Error(), `from nested call "div"`) {
		t.Errorf("got %v, want the error of div", err)
	}
}

// TestPythonWorkerGivesUp checks that a worker exits if retrying cannot help.
func TestPythonWorkerGivesUp(t *testing.T) {
	s := nodetest.Serve(t, mpreg.Config{}, mpreg.WithAuthenticator(mpreg.TokenHolder(mpreg.Identity{Name: "app"}, "secret")))
	for want, env := range map[string][]string{
		"invalid URL; expected ws://host:port":                    {"MPREG_URL=" + strings.TrimPrefix(s.URL(), "ws://")},
		"cannot register functions: authentication required":      {"MPREG_URL=" + s.URL()},
		`caller "app" may not register functions; set offer = tr`: {"MPREG_URL=" + s.URL(), "MPREG_TOKEN=secret"},
	} {
		next := pythonWorker(t, env...)
		last := ""
		for line := next(); line != ""; line = next() {
			last = line
		}
		if !strings.Contains(last, want) {
			t.Errorf("%q: got %q, want %q", env, last, want)
		}
	}
}
