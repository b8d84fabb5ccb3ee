package supervisortest_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/gorilla/websocket"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/internal/testkit"
	"github.com/mpreg/mpreg/internal/testkit/nodetest"
)

// workerDir is the environment variable that turns the test binary into a worker.
const workerDir = "SUPERVISOR_TEST_DIR"

// runWorker is the least helpful of workers: it registers in two HELLOs, never says GOODBYE, and exits as soon as
// its standard input closes. Its functions append their argument to the file "runs", and return the file "code".
func runWorker(dir string) {
	must := func(err error) {
		if err != nil {
			log.Fatal(err) //nolint:revive // this is the main function of a process
		}
	}
	code, err := os.ReadFile(filepath.Join(dir, "code"))
	must(err)
	if string(code) == "broken" {
		must(errors.New("syntax error"))
	}
	runs, err := os.OpenFile(filepath.Join(dir, "runs"), os.O_WRONLY|os.O_APPEND|os.O_CREATE, 0o600)
	must(err)
	socket, _, err := websocket.DefaultDialer.Dial(os.Getenv("MPREG_URL"), http.Header{"Authorization": {"Bearer " + os.Getenv("MPREG_TOKEN")}})
	must(err)
	var writing sync.Mutex
	send := func(format string, args ...any) {
		writing.Lock()
		defer writing.Unlock()
		must(socket.WriteMessage(websocket.TextMessage, fmt.Appendf(nil, format, args...)))
	}
	go func() {
		for {
			var call testkit.WorkerCall
			if socket.ReadJSON(&call) != nil {
				return
			}
			if call.Role != "internal-rpc" {
				continue
			}
			time.AfterFunc(50*time.Millisecond, func() {
				_, err := fmt.Fprintf(runs, "%s\n", call.Args[0])
				must(err)
				send(`{"role":"internal-answer","u":%q,"answer":%q}`, call.U, code)
			})
		}
	}()
	for _, offer := range []string{`{"fun":"f0"}`, `{"fun":"f1","max_concurrent":8}`} {
		send(`{"role":"server","u":"h","server":{"what":"HELLO","offers":[%s]}}`, offer)
		testkit.Delay(100 * time.Millisecond) // as if it loaded a model
	}
	_, _ = io.Copy(io.Discard, os.Stdin)
}

// TestReplaceUnderLoad: every call of a function that is not idempotent succeeds and runs once, also from another node.
func TestReplaceUnderLoad(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	dir := t.TempDir()
	deploy := func(code string) { testkit.Must(t, os.WriteFile(filepath.Join(dir, "code"), []byte(code), 0o600)) }
	deploy("v1")
	node := nodetest.Serve(t, mpreg.Config{})
	testkit.Must(t, node.Supervise(2, func() *exec.Cmd {
		cmd := exec.CommandContext(context.Background(), os.Args[0])
		cmd.Env = append(os.Environ(), workerDir+"="+dir, "GORACE=atexit_sleep_ms=0")
		return cmd
	}))
	other := nodetest.Serve(t, mpreg.Config{Peers: []string{node.URL()}})

	var calls atomic.Int64
	call := func(from *mpreg.Server, function string) string {
		code, err := mpreg.Call[string](t.Context(), from.Client(), function, calls.Add(1))
		if err != nil {
			t.Errorf("a call was lost: %v", err)
		}
		return code
	}
	_, err := mpreg.Call[string](t.Context(), other.Client().With(mpreg.WaitForRoute()), "f1", calls.Add(1))
	testkit.Must(t, err)
	load, stop := context.WithCancel(t.Context())
	var callers sync.WaitGroup
	defer callers.Wait()
	defer stop()
	for i := range 16 {
		callers.Go(func() {
			for load.Err() == nil && !t.Failed() {
				call([]*mpreg.Server{node, other}[i%2], "f"+strconv.Itoa(i/2%2))
			}
		})
	}

	for _, step := range []struct{ code, failure, serving string }{
		{"v2", "", "v2"},
		{"broken", `syntax error")`, "v2"},
		{"v3", "", "v3"},
	} {
		deploy(step.code)
		err := node.ReplaceWorkers(t.Context())
		if (err == nil) != (step.failure == "") || !strings.HasSuffix(fmt.Sprint(err), step.failure) {
			t.Fatalf("%s: got %v, want the failure %q", step.code, err, step.failure)
		}
		for range 4 {
			if got := call(other, "f0"); got != step.serving {
				t.Errorf("after %s, %s has run, want %s", step.code, got, step.serving)
			}
		}
	}
	stop()
	callers.Wait()

	text, err := os.ReadFile(filepath.Join(dir, "runs"))
	testkit.Must(t, err)
	runs := slices.Sorted(strings.Lines(string(text)))
	if all, distinct := len(runs), len(slices.Compact(runs)); int64(all) != calls.Load() || distinct != all {
		t.Errorf("%d calls have led to %d runs, of which %d are distinct", calls.Load(), all, distinct)
	}
	t.Logf("%d calls", calls.Load())
}
