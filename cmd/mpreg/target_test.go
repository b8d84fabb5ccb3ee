package main

import (
	"context"
	"crypto/tls"
	"encoding/pem"
	"errors"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/internal/testkit"
)

func TestToken(t *testing.T) {
	url := startNode(t, nil, mpreg.WithAuthenticator(func(_ context.Context, c mpreg.Credentials) (mpreg.Identity, error) {
		if c.Token != "-1secret" {
			return mpreg.Identity{}, errors.New("who is that?")
		}
		return mpreg.Identity{Name: "me"}, nil
	}))
	want := outcome{exitOK, "1\n", ""}
	if got := execute(t.Context(), "", "call", "--url", url, "--token", "-1secret", "echo", "1"); got != want {
		t.Errorf("a call with a token: %+v", got)
	}
	for hint, flags := range map[string][]string{
		"provide a token with --token-file, MPREG_TOKEN_FILE or MPREG_TOKEN": nil,
		"check the token in --token or MPREG_TOKEN":                          {"--token", "guess"},
	} {
		args := append([]string{"call", "--url", url, "-o", "json", "echo", "1"}, flags...)
		got := parseFailure(t, exitNotExecuted, execute(t.Context(), "", args...))
		if got.Error.Name != "unauthenticated" || got.Error.Details.Executed != "no" || got.Error.Hint != hint {
			t.Errorf("with %q: %+v, want unauthenticated and the hint %q", flags, got, hint)
		}
	}

	t.Setenv("MPREG_TOKEN", "-1secret\n")
	got := execute(t.Context(), `{"cmds":[{"name":"a","fun":"echo","args":[1]}]}`, "run", "-", "--url", url, "-o", "json")
	if want := (outcome{exitOK, "{\"a\":1}\n", ""}); got != want {
		t.Errorf("a graph with a token from the environment: %+v", got)
	}
}

// startTLSNode serves with a certificate that no system trusts, and returns the
// URL and a file with the certificate.
func startTLSNode(t *testing.T) (url, file string) {
	t.Helper()
	web := httptest.NewTLSServer(nil) // has a certificate for 127.0.0.1
	web.Close()
	url = startNode(t, nil, mpreg.WithTLS(&tls.Config{Certificates: web.TLS.Certificates, MinVersion: tls.VersionTLS12}))
	file = filepath.Join(t.TempDir(), "ca.pem")
	data := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: web.Certificate().Raw})
	if err := os.WriteFile(file, data, 0o600); err != nil {
		t.Fatal(err)
	}
	return url, file
}

func TestCA(t *testing.T) {
	url, file := startTLSNode(t)
	if !strings.HasPrefix(url, "wss://") {
		t.Fatalf("the node's URL is %s", url)
	}
	want := outcome{exitOK, "1\n", ""}
	if got := execute(t.Context(), "", "call", "--url", url, "--ca", file, "echo", "1"); got != want {
		t.Errorf("a call with --ca: %+v", got)
	}
	refused := parseFailure(t, exitNotExecuted, execute(t.Context(), "", "call", "--url", url, "-o", "json", "echo", "1"))
	if hint := "pass the cluster's CA certificate with --ca or MPREG_CA"; refused.Error.Name != "unavailable" || refused.Error.Hint != hint {
		t.Errorf("without a CA: %+v, want unavailable and the hint %q", refused, hint)
	}

	t.Setenv("MPREG_CA", file)
	if got := execute(t.Context(), "", "call", "--url", url, "echo", "1"); got != want {
		t.Errorf("a call with MPREG_CA: %+v", got)
	}
}

func TestCAUnreadable(t *testing.T) {
	file := filepath.Join(t.TempDir(), "key.pem")
	if err := os.WriteFile(file, []byte("no certificate"), 0o600); err != nil {
		t.Fatal(err)
	}
	const named = "mpreg: --ca (MPREG_CA or MPREG_TLS_CA): "
	for name, want := range map[string]string{
		file:             named + file + " contains no PEM certificate\n",
		file + "missing": named + "open " + file + "missing: ",
	} {
		got := execute(t.Context(), "", "call", "--ca", name, "echo", "1")
		if got.status != exitUsage || got.out != "" || !strings.HasPrefix(got.err, want) {
			t.Errorf("%s: %+v, want status %d and an error that begins with %q", name, got, exitUsage, want)
		}
	}
}

func TestBadURL(t *testing.T) {
	const urlOnly = "check the URL in --url or MPREG_URL"
	for url, hint := range map[string]string{
		"http://127.0.0.1:6747": urlOnly, "127.0.0.1:6747": urlOnly, "ws://": urlOnly,
		"ws://user:secret@127.0.0.1:6747": "check the URL (--url or MPREG_URL) and the token (--token or MPREG_TOKEN)",
	} {
		got := parseFailure(t, exitUsage, execute(t.Context(), "", "call", "-o", "json", "--url", url, "echo", "1"))
		if got.Error.Name != "invalid_argument" || got.Error.Details.Executed != "no" || got.Error.Hint != hint {
			t.Errorf("%s: %+v, want invalid_argument and the hint %q", url, got, hint)
		}
	}
}

// TestCallWaitsForNode: if no node listens, a call reaches the node that
// listens a moment later. A request to the second URL tells that the first has
// been tried.
func TestCallWaitsForNode(t *testing.T) {
	tried := make(chan struct{}, 100)
	listening := make(chan struct{})
	other := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		tried <- struct{}{}
		select {
		case <-listening:
		case <-t.Context().Done():
		}
		http.Error(w, "no node here", http.StatusNotFound)
	}))
	t.Cleanup(other.Close)
	port := testkit.FreePort(t)
	urls := "ws://127.0.0.1:" + port + "," + strings.Replace(other.URL, "http", "ws", 1)

	// The command's fake time stands still while it waits for the other server, so the node can take any time to start.
	call := testkit.Later(func() (got outcome, _ error) {
		synctest.Test(t, func(t *testing.T) { got = execute(t.Context(), "", "call", "--url", urls, "echo", "1") })
		return got, nil
	})
	<-tried
	_, stop := serve(t, "--port", port, "--log-level", "error")
	close(listening)
	if got, want := (<-call).Value, (outcome{exitOK, "1\n", ""}); got != want {
		t.Errorf("got %+v, want %+v", got, want)
	}
	if status, log := stop(); status != exitOK {
		t.Errorf("the node ended with status %d:\n%s", status, log)
	}
}

// TestCallWithoutNode: the error of the call is that of the last attempt, even
// if a timeout ended the wait.
func TestCallWithoutNode(t *testing.T) {
	t.Parallel()
	// Port 1 is reserved, and no process listens on it.
	const url = "ws://127.0.0.1:1"
	for _, flags := range [][]string{nil, {"--timeout", "1s"}} {
		args := append([]string{"call", "-o", "json", "--url", url, "echo", "1"}, flags...)
		var got outcome
		// Fake time stands still during a dial, so the timeout cannot end the first one.
		synctest.Test(t, func(t *testing.T) { got = execute(t.Context(), "", args...) })
		f := parseFailure(t, exitNotExecuted, got)
		if f.Error.Name != "unavailable" || f.Error.Details.Executed != "no" || !strings.Contains(got.err, "refused") {
			t.Errorf("%q: %s\nwant unavailable, not executed, connection refused", flags, got.err)
		}
		if want := "check that a node is listening at " + url + ", or set --url or MPREG_URL"; f.Error.Hint != want {
			t.Errorf("%q: hint %q, want %q", flags, f.Error.Hint, want)
		}
	}
}

func TestTimeoutDuringRetryKeepsDialError(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		there := target{URL: "ws://127.0.0.1:1", Timeout: timeout(time.Second)}
		client, err := there.client()
		testkit.Must(t, err)
		defer client.Close()
		calls := 0
		err = there.patiently(t.Context(), client, func(ctx context.Context) error {
			if calls++; calls > 1 {
				<-ctx.Done()
			}
			_, err := client.Call(ctx, "echo", 1)
			return err
		})
		if calls != 2 || !unreachable(err) {
			t.Errorf("got %v after %d calls, want the refusal after 2", err, calls)
		}
	})
}

// TestNoRetryAfterResponse: after any answer a call is not repeated,
// because a node is there and waiting would not help.
func TestNoRetryAfterResponse(t *testing.T) {
	for status, code := range map[int]mpreg.Code{
		http.StatusUnauthorized: mpreg.Unauthenticated,
		http.StatusForbidden:    mpreg.PermissionDenied,
		http.StatusNotFound:     mpreg.Unavailable,
	} {
		web := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(status) }))
		there := target{URL: strings.Replace(web.URL, "http", "ws", 1)}
		client, err := there.client()
		if err != nil {
			t.Fatal(err)
		}
		calls := 0
		err = there.patiently(t.Context(), client, func(ctx context.Context) error {
			calls++
			_, err := client.Call(ctx, "echo", 1)
			return err
		})
		client.Close()
		web.Close()
		if !errors.Is(err, code) || calls != 1 {
			t.Errorf("status %d: %d calls, the last ended with %v; want one and %v", status, calls, err, code)
		}
	}
}

// TestNoRetryForInvalidHost: an unknown host name and an address that is none are mistakes, and
// not a node that is about to start.
func TestNoRetryForInvalidHost(t *testing.T) {
	dns := &net.DNSError{Err: "no such host", Name: "h", IsNotFound: true}
	for cause, want := range map[error]bool{
		&net.OpError{Op: "dial", Err: syscall.ECONNREFUSED}:                                             true,
		&net.OpError{Op: "dial", Err: dns}:                                                              false,
		&net.OpError{Op: "dial", Err: &net.AddrError{Err: "too many colons in address", Addr: "::1:1"}}: false,
		&net.OpError{Op: "dial", Err: syscall.EINVAL}:                                                   false, // a link-local address without its zone
		&net.OpError{Op: "read", Err: syscall.ECONNRESET}:                                               false,
	} {
		err := mpreg.Errorf(mpreg.Unavailable, "not connected: %w", cause)
		err.Executed = mpreg.ExecutedNo
		if got := mayStart(err); got != want {
			t.Errorf("%v: %t, want %t", cause, got, want)
		}
		err.Executed = mpreg.ExecutedMaybe
		if mayStart(err) {
			t.Errorf("%v: a call that may have run is repeated", cause)
		}
	}
}
