package supervisortest_test

import (
	"context"
	"io"
	"os"
	"os/exec"
	"runtime"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/gorilla/websocket"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/internal/testkit"
	"github.com/mpreg/mpreg/internal/testkit/nodetest"
)

// fixture is a node that supervises a shell script. The script reports its credentials, and the test
// connects in its place. So the test decides whether the worker responds, and the script whether it
// uses the CPU.
type fixture struct {
	t      *testing.T
	log    *testkit.Journal
	server *mpreg.Server
	pid    int
	worker testkit.Worker
}

var shortPings = mpreg.Config{PingInterval: 100 * time.Millisecond, PingTimeout: 500 * time.Millisecond, WriteTimeout: 500 * time.Millisecond}

func newFixture(t *testing.T, cfg mpreg.Config, script string) *fixture {
	t.Helper()
	if runtime.GOOS != "linux" {
		t.Skip("only Linux measures the CPU time of a process group")
	}
	f := &fixture{t: t, log: &testkit.Journal{All: true}}
	f.server = nodetest.Serve(t, cfg, mpreg.WithLogger(f.log.Logger()))
	f.supervise(script)
	return f
}

// supervise adds a process and connects in its name.
func (f *fixture) supervise(script string) {
	f.t.Helper()
	testkit.Must(f.t, f.server.Supervise(1, func() *exec.Cmd {
		return exec.CommandContext(context.Background(), "/bin/sh", "-c", `echo "key: $$ $MPREG_URL $MPREG_TOKEN"; `+script)
	}))
	f.connect()
}

// connect waits for the next process and registers f in its name. It replies to pings only while the
// test reads from the socket.
func (f *fixture) connect() {
	f.t.Helper()
	var key []string
	testkit.Eventually(f.t, "a process starts", func() bool {
		for _, line := range f.log.Take() {
			if text, ok := strings.CutPrefix(line, "INFO key: "); ok {
				key = strings.Fields(text)
			}
		}
		return key != nil
	})
	f.pid, _ = strconv.Atoi(key[0])
	f.worker = testkit.DialWorker(f.t, key[1], websocket.Dialer{Subprotocols: []string{"mpreg", "mpreg.token." + key[2]}})
	f.worker.Register(`{"fun":"f"}`)
}

func (f *fixture) call(argument string, opts ...mpreg.CallOption) <-chan testkit.Outcome[string] {
	return testkit.Later(func() (string, error) {
		return mpreg.Call[string](f.t.Context(), f.server.Client().With(opts...), "f", argument)
	})
}

// answer responds to the next call on socket and checks that its caller gets the result.
func (f *fixture) answer(worker testkit.Worker, result <-chan testkit.Outcome[string]) {
	f.t.Helper()
	f.answerCall(worker, strings.NewReader(worker.Next()), result)
}

// answerCall is like answer for a call that has begun to arrive.
func (f *fixture) answerCall(worker testkit.Worker, message io.Reader, result <-chan testkit.Outcome[string]) {
	f.t.Helper()
	text, err := io.ReadAll(message)
	testkit.Must(f.t, err)
	_, id, _ := strings.Cut(string(text), `"u":"`) // decoding megabytes of JSON takes seconds with the race detector
	id, _, _ = strings.Cut(id, `"`)
	worker.Respond(testkit.WorkerCall{U: id}, `"done"`)
	if got := testkit.Within(f.t, "the result", result); got.Value != "done" || got.Err != nil {
		f.t.Fatalf("got %+v", got)
	}
}

// expectLost checks that a call fails with an unknown outcome, and that a new process serves the next.
func (f *fixture) expectLost(result <-chan testkit.Outcome[string], cause string) {
	f.t.Helper()
	e := nodetest.AsError(f.t, testkit.Within(f.t, "the failure", result).Err)
	if e.Code != mpreg.Unavailable || e.Executed != mpreg.ExecutedMaybe || !strings.Contains(e.Message, cause) {
		f.t.Errorf("got %v, want %q", e, cause)
	}
	f.connect()
	f.answer(f.worker, f.call(""))
	testkit.Must(f.t, f.worker.Close())
}

func TestHungWorkerIsReplaced(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	f := newFixture(t, shortPings, "exec cat")
	result := f.call("")
	f.worker.Next()
	f.expectLost(result, "worker process is hung")
}

// TestBusyWorkerKeepsItsCall: the worker neither replies to pings nor reads the call, which exceeds the
// socket's buffers.
func TestBusyWorkerKeepsItsCall(t *testing.T) {
	t.Parallel()
	f := newFixture(t, shortPings, "while :; do :; done & exec cat")
	busy, long := f.worker, f.call(strings.Repeat("x", 6<<20))
	_, message, err := busy.NextReader() // the silence must not begin before the call, which is slow to encode
	testkit.Must(t, err)
	f.log.Await(t, "worker process is not responding")
	// The other worker is supervised too, or a stall of the machine would disconnect it.
	f.supervise("exec cat")
	for key := range 8 { // otherwise some keys would belong to the busy worker
		f.answer(f.worker, f.call("", mpreg.Key(strconv.Itoa(key))))
	}
	testkit.Must(t, f.worker.Close())
	f.answerCall(busy, message, long)
	testkit.Must(t, busy.Close())
}

// TestExitClosesConnection: the test holds the socket open, like a descendant in another process group.
func TestExitClosesConnection(t *testing.T) {
	t.Parallel()
	f := newFixture(t, mpreg.Config{PingInterval: -1}, "exec cat")
	result := f.call("")
	f.worker.Next()
	p, err := os.FindProcess(f.pid)
	testkit.Must(t, err)
	testkit.Must(t, p.Kill())
	f.expectLost(result, "worker process exited")
}
