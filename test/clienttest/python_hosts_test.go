//go:build unix

package clienttest_test

import (
	"context"
	"io"
	"iter"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/internal/testkit"
	"github.com/mpreg/mpreg/internal/testkit/nodetest"
)

// TestPythonUnderGunicorn checks that the greenlets of one gevent worker have calls in flight together, whether the
// client was created before or after the fork and the patching.
func TestPythonUnderGunicorn(t *testing.T) {
	const requests = 20
	for _, c := range []struct {
		name, startup string
		flags         []string
	}{
		{"plain", "", nil},
		{"preload", "call", []string{"--preload"}},
		{"preload and patch", "patch call", []string{"--preload"}},
	} {
		t.Run(c.name, func(t *testing.T) {
			python := testkit.CurrentPython(t, "gevent", "gunicorn")
			node := strings.Replace(serveForGunicorn(t, requests).URL(), "127.0.0.1", "localhost", 1)
			url := startGunicorn(t, python.With("MPREG_URL="+node, "MPREG_TEST_STARTUP="+c.startup), c.flags)
			var group sync.WaitGroup
			for range requests {
				group.Go(func() {
					const want = "True 300000 19900 no loop"
					if got, err := postText(t.Context(), url, strings.Repeat("x", 300_000)); got != want {
						t.Errorf("got %q (%v), want %q", got, err, want)
					}
				})
			}
			group.Wait()
			checkCutOffUpload(t, url)
		})
	}
}

// checkCutOffUpload sends a body that lacks its last bytes, which gunicorn reports as a clean end.
func checkCutOffUpload(t *testing.T, url string) {
	t.Helper()
	address, err := net.ResolveTCPAddr("tcp", strings.TrimPrefix(url, "http://"))
	testkit.Must(t, err)
	conn, err := net.DialTCP("tcp", nil, address)
	testkit.Must(t, err)
	defer conn.Close()
	_, err = io.WriteString(conn, "PUT /upload HTTP/1.0\r\nContent-Length: 100002\r\n\r\n"+strings.Repeat("x", 100_000))
	testkit.Must(t, err)
	testkit.Must(t, conn.CloseWrite())
	response, err := io.ReadAll(conn)
	if want := "the body ended 2 bytes before its Content-Length"; !strings.Contains(string(response), want) {
		t.Errorf("got %q (%v), want %q", response, err, want)
	}
}

// serveForGunicorn starts a node with the functions that python_gunicorn_app.py calls.
func serveForGunicorn(t *testing.T, requests int32) *mpreg.Server {
	t.Helper()
	s := nodetest.Serve(t, mpreg.Config{}, mpreg.WithAuthenticator(mpreg.TokenHolder(mpreg.Identity{Name: "app"}, "secret")))
	var arrived atomic.Int32
	complete := make(chan struct{})
	s.MustRegister("meet", func(ctx context.Context) bool {
		if arrived.Add(1) == requests {
			close(complete)
		}
		select {
		case <-complete:
			return true
		case <-ctx.Done():
			return false
		}
	})
	s.MustRegister("measure", func(body io.Reader) (int64, error) { return io.Copy(io.Discard, body) })
	s.MustRegister("count", func(n int) iter.Seq2[int, error] {
		return func(yield func(int, error) bool) {
			for i := 0; i < n && yield(i, nil); {
				i++
			}
		}
	})
	return s
}

// startGunicorn serves the application until the test ends, and returns its URL.
func startGunicorn(t *testing.T, python testkit.Interpreter, flags []string) string {
	t.Helper()
	listener, err := net.ListenTCP("tcp", &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1)})
	testkit.Must(t, err)
	defer listener.Close()
	socket, err := listener.File()
	testkit.Must(t, err)
	defer socket.Close()
	config := filepath.Join(t.TempDir(), "config.py") // older versions would reject a flag
	testkit.Must(t, os.WriteFile(config, []byte("control_socket_disable = True\n"), 0o600))

	args := []string{"-m", "gunicorn", "-k", "gevent", "-c", config, "-b", "fd://3", "--chdir", "testdata", "python_gunicorn_app:app"}
	cmd := python.Command(t.Context(), slices.Concat(args, flags)...)
	cmd.ExtraFiles = []*os.File{socket}
	cmd.Stderr = t.Output()
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	cmd.Cancel = func() error { return syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL) } // with its worker
	testkit.Must(t, cmd.Start())
	t.Cleanup(func() { _ = cmd.Wait() })
	return "http://" + listener.Addr().String()
}

func postText(ctx context.Context, url, text string) (string, error) {
	request, err := http.NewRequestWithContext(ctx, http.MethodPost, url, strings.NewReader(text))
	if err != nil {
		return "", err
	}
	request.Close = true
	client := http.Client{Timeout: 2 * testkit.Patience}
	response, err := client.Do(request)
	if err != nil {
		return "", err
	}
	defer response.Body.Close()
	body, err := io.ReadAll(response.Body)
	return string(body), err
}

// TestPythonInJupyter redefines a function in a real kernel, before and while a worker serves it.
func TestPythonInJupyter(t *testing.T) {
	python, home := testkit.CurrentPython(t, "ipykernel"), t.TempDir()
	python = python.With("MPREG_URL="+nodetest.Serve(t, mpreg.Config{}).URL(), "IPYTHONDIR="+home, "JUPYTER_DATA_DIR="+home)
	if got, want := python.Run(t, "testdata/python_notebook.py"), "second\nthird\nfourth\nleft\n"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}
