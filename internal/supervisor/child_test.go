package supervisor_test

import (
	"context"
	"encoding/json"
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
)

// fixture is a node that supervises a shell script. The script reports its credentials, and the test
// connects in its place. So the test decides whether the worker responds, and the script whether it
// uses the CPU.
type fixture struct {
	t      *testing.T
	log    *testkit.Journal
	server *mpreg.Server
	pid    int
	socket *testkit.Socket
}

var shortPings = mpreg.Config{PingInterval: 100 * time.Millisecond, PingTimeout: 500 * time.Millisecond, WriteTimeout: 500 * time.Millisecond}

func newFixture(t *testing.T, cfg mpreg.Config, script string) *fixture {
	t.Helper()
	if runtime.GOOS != "linux" {
		t.Skip("only Linux measures the CPU time of a process group")
	}
	f := &fixture{t: t, log: &testkit.Journal{All: true}}
	f.server = testkit.Serve(t, cfg, mpreg.WithLogger(f.log.Logger()))
	testkit.Must(t, f.server.Supervise(1, func() *exec.Cmd {
		return exec.CommandContext(context.Background(), "/bin/sh", "-c", `echo "key: $$ $MPREG_URL $MPREG_TOKEN"; `+script)
	}))
	f.connect()
	return f
}

// connect waits for the next process and registers a function in its name.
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
	f.socket = register(f.t, key[1], "mpreg", "mpreg.token."+key[2])
}

// register returns a worker that provides f, and replies to pings only while it reads.
func register(t *testing.T, url string, protocols ...string) *testkit.Socket {
	t.Helper()
	socket := testkit.Dial(t, url, websocket.Dialer{Subprotocols: protocols})
	socket.Send(`{"role":"server","u":"h","server":{"what":"HELLO","offers":[{"fun":"f"}]}}`)
	if response := socket.Next(); !strings.Contains(response, "ADDED") {
		t.Fatal(response)
	}
	return socket
}

func (f *fixture) call(argument string, opts ...mpreg.CallOption) <-chan testkit.Outcome[string] {
	return testkit.Later(func() (string, error) {
		return mpreg.Call[string](f.t.Context(), f.server.Client().With(opts...), "f", argument)
	})
}

// answer responds to the next call on socket and checks that its caller gets the result.
func (f *fixture) answer(socket *testkit.Socket, result <-chan testkit.Outcome[string]) {
	f.t.Helper()
	var call struct{ U string }
	testkit.Must(f.t, json.Unmarshal([]byte(socket.Next()), &call))
	socket.Send(`{"role":"internal-answer","u":"` + call.U + `","answer":"done"}`)
	if got := testkit.Within(f.t, "the result", result); got.Value != "done" || got.Err != nil {
		f.t.Fatalf("got %+v", got)
	}
}

// expectLost checks that a call fails with an unknown outcome, and that a new process serves the next.
func (f *fixture) expectLost(result <-chan testkit.Outcome[string], cause string) {
	f.t.Helper()
	e := testkit.AsError(f.t, testkit.Within(f.t, "the failure", result).Err)
	if e.Code != mpreg.Unavailable || e.Executed != mpreg.ExecutedMaybe || !strings.Contains(e.Message, cause) {
		f.t.Errorf("got %v, want %q", e, cause)
	}
	f.connect()
	f.answer(f.socket, f.call(""))
	testkit.Must(f.t, f.socket.Close())
}

func TestHungWorkerIsReplaced(t *testing.T) {
	t.Parallel()
	f := newFixture(t, shortPings, "exec cat")
	f.expectLost(f.call(""), "worker process is hung")
}

// TestBusyWorkerKeepsItsCall: the worker neither replies to pings nor reads the call, which exceeds the
// socket's buffers.
func TestBusyWorkerKeepsItsCall(t *testing.T) {
	t.Parallel()
	f := newFixture(t, shortPings, "while :; do :; done & exec cat")
	long := f.call(strings.Repeat("x", 6<<20))
	f.log.Await(t, "worker process is not responding")
	other := register(t, f.server.URL(), "mpreg")
	for key := range 8 { // otherwise some keys would belong to the busy worker
		f.answer(other, f.call("", mpreg.Key(strconv.Itoa(key))))
	}
	testkit.Must(t, other.Close())
	f.answer(f.socket, long)
	testkit.Must(t, f.socket.Close())
}

// TestExitClosesConnection: the test holds the socket open, like a descendant in another process group.
func TestExitClosesConnection(t *testing.T) {
	t.Parallel()
	f := newFixture(t, mpreg.Config{PingInterval: -1}, "exec cat")
	result := f.call("")
	f.socket.Next()
	p, err := os.FindProcess(f.pid)
	testkit.Must(t, err)
	testkit.Must(t, p.Kill())
	f.expectLost(result, "worker process exited")
}
