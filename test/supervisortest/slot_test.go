package supervisortest_test

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/gorilla/websocket"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/internal/testkit"
	"github.com/mpreg/mpreg/internal/testkit/nodetest"
)

// puppets is a node whose processes do nothing but exit on request. The test connects in their place.
type puppets struct {
	t       *testing.T
	log     *testkit.Journal
	server  *mpreg.Server
	stop    func() error
	started chan string // the PID, URL and token of each process
	exitDir string      // a process exits when this directory has a file named after its PID
}

// A puppet is a process and its connection.
type puppet struct {
	testkit.Worker
	pid     int
	exitDir string
}

func newPuppets(t *testing.T, cfg mpreg.Config) *puppets {
	t.Helper()
	p := &puppets{t: t, log: &testkit.Journal{All: true}, started: make(chan string, 100), exitDir: t.TempDir()}
	p.server = nodetest.NewServer(t, cfg, mpreg.WithLogger(p.log.Logger()))
	p.stop = nodetest.Run(t, p.server)
	return p
}

// Write receives the only line of a process.
func (p *puppets) Write(line []byte) (int, error) {
	p.started <- string(line)
	return len(line), nil
}

// supervise adds n processes, which exit with status 0 when their input ends.
func (p *puppets) supervise(n int) {
	p.t.Helper()
	testkit.Must(p.t, p.server.Supervise(n, func() *exec.Cmd {
		cmd := testkit.Child(context.Background(), "watch "+p.exitDir, "echo $$ $MPREG_URL $MPREG_TOKEN", "wait")
		cmd.Stdout = p
		return cmd
	}))
}

// next waits for a process, and registers offers in its name unless they are empty.
func (p *puppets) next(offers string) puppet {
	p.t.Helper()
	key := strings.Fields(testkit.Within(p.t, "a process", p.started))
	pid, _ := strconv.Atoi(key[0])
	w := testkit.DialWorker(p.t, key[1], websocket.Dialer{Subprotocols: []string{"mpreg", "mpreg.token." + key[2]}})
	if offers != "" {
		w.Register(offers)
	}
	return puppet{w, pid, p.exitDir}
}

func (p *puppets) replace(ctx context.Context) <-chan error {
	result := make(chan error, 1)
	go func() { result <- p.server.ReplaceWorkers(ctx) }()
	return result
}

// expectFailure checks that a replacement fails with all of texts in its error.
func (p *puppets) expectFailure(replaced <-chan error, texts ...string) error {
	p.t.Helper()
	err := testkit.Within(p.t, "the failure", replaced)
	for _, text := range texts {
		if !strings.Contains(fmt.Sprint(err), text) {
			p.t.Errorf("got %v, want %q", err, text)
		}
	}
	return err
}

func (p *puppets) call(ctx context.Context, function string) <-chan testkit.Outcome[int] {
	return testkit.Later(func() (int, error) { return mpreg.Call[int](ctx, p.server.Client(), function) })
}

// expectServing checks that w gets the next call of function.
func (p *puppets) expectServing(w puppet, function string) {
	p.t.Helper()
	result := p.call(p.t.Context(), function)
	w.Respond(w.NextCall(), "1")
	testkit.Must(p.t, testkit.Within(p.t, "the result", result).Err)
}

// awaitExit waits for the log record of w's end.
func (p *puppets) awaitExit(w puppet, message, reason string) {
	p.t.Helper()
	var lines []string
	testkit.Eventually(p.t, fmt.Sprintf("PID %d: %s: %s", w.pid, message, reason), func() bool {
		lines = append(lines, p.log.Take()...)
		for _, line := range lines {
			if strings.HasPrefix(line, message+" worker=") && strings.Contains(line, fmt.Sprintf(" pid=%d err=%s", w.pid, reason)) {
				return true
			}
		}
		return false
	})
}

// disconnect closes the connection, and leaves the process running.
func (w puppet) disconnect() {
	w.T.Helper()
	testkit.Must(w.T, w.Close())
}

// exit closes the connection, and makes the process exit with status 0.
func (w puppet) exit() {
	w.T.Helper()
	w.disconnect()
	testkit.Must(w.T, os.WriteFile(filepath.Join(w.exitDir, strconv.Itoa(w.pid)), nil, 0o600))
}

// kill closes the connection, and kills the process.
func (w puppet) kill() {
	w.T.Helper()
	w.disconnect()
	process, err := os.FindProcess(w.pid)
	testkit.Must(w.T, err)
	testkit.Must(w.T, process.Kill())
}

// killedReason returns how the exit reason of a killed process begins.
func killedReason() string {
	if runtime.GOOS == "windows" {
		return "exit status 1"
	}
	return "signal: killed ("
}

const offerF = `{"fun":"f"}`

func TestBackoff(t *testing.T) {
	t.Parallel()
	const backoff = "WARN worker process exited; restarting after backoff"
	p := newPuppets(t, mpreg.Config{})
	p.supervise(1)

	idle := p.next(offerF)
	idle.exit()
	p.log.Await(t, "pause=100ms")

	losing := p.next(offerF)
	lost := p.call(t.Context(), "f")
	losing.NextCall()
	losing.exit()
	testkit.Within(t, "the lost call", lost)
	p.log.Await(t, "pause=200ms")
	p.awaitExit(losing, backoff, "exit status 0")

	useful := p.next(offerF)
	p.expectServing(useful, "f")
	useful.exit()
	p.awaitExit(useful, "INFO worker process exited; restarting", "exit status 0")

	for range 2 { // crashes after useful work do not add up
		killed := p.next(offerF)
		p.expectServing(killed, "f")
		killed.kill()
		p.log.Await(t, "pause=100ms")
		p.awaitExit(killed, backoff, killedReason())
	}
}

// TestReplaceAwaitsFunctionsAndStreams: the old process serves until the new one has all its functions, and its stream
// outlasts both the drain timeout and the replacement.
func TestReplaceAwaitsFunctionsAndStreams(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	p := newPuppets(t, mpreg.Config{DrainTimeout: 300 * time.Millisecond})
	p.supervise(1)
	old := p.next(offerF + `,{"fun":"g"}`)
	items := testkit.Later(func() (n int, err error) {
		for _, err := range mpreg.Stream[int](t.Context(), p.server.Client(), "f") {
			if err != nil {
				return n, err
			}
			n++
		}
		return n, nil
	})
	stream := old.NextCall()

	replaced := p.replace(t.Context())
	next := p.next(offerF)
	awaitCompleteReplacement(t)
	p.expectServing(old, "f")
	p.expectServing(old, "g")
	next.Register(`{"fun":"g"}`)
	testkit.Must(t, testkit.Within(t, "the replacement", replaced))
	p.log.Await(t, "replaced worker process is still running")

	old.Register(offerF) // has no effect
	for range 2 {
		p.expectServing(next, "f")
	}
	old.SendItem(stream, "1")
	old.EndStream(stream, 1)
	if got := testkit.Within(t, "the stream", items); got.Value != 1 || got.Err != nil {
		t.Errorf("got %+v, want 1", got)
	}
	p.awaitExit(old, "INFO worker process exited after it was replaced", "exit status 0")
	next.disconnect()
}

// awaitCompleteReplacement replaces a process of another node by one that has all its functions. When it returns,
// a process that registered earlier has had the time to take over.
func awaitCompleteReplacement(t *testing.T) {
	t.Helper()
	p := newPuppets(t, mpreg.Config{})
	p.supervise(1)
	defer p.next(offerF).Close()
	replaced := p.replace(t.Context())
	defer p.next(offerF).Close()
	testkit.Must(t, testkit.Within(t, "the other node's replacement", replaced))
}

func TestReplaceFails(t *testing.T) {
	t.Parallel()
	p := newPuppets(t, mpreg.Config{})
	p.expectFailure(p.replace(t.Context()), "supervises no workers")
	p.supervise(1)
	old := p.next(offerF + `,{"fun":"g"}`)

	replaced := p.replace(t.Context())
	crashing := p.next(offerF)
	crashing.kill()
	p.expectFailure(replaced, "replaced 0 of 1", fmt.Sprintf("(PID %d) failed to start: %s", crashing.pid, killedReason()))
	p.expectServing(old, "f")

	ctx, cancel := context.WithCancel(t.Context())
	replaced = p.replace(ctx)
	silent := p.next("")
	cancel()
	if err := p.expectFailure(replaced, "had not registered its functions"); !errors.Is(err, context.Canceled) {
		t.Errorf("got %v, want the context's error", err)
	}
	p.awaitExit(silent, "WARN worker process exited without replacing the old one", "killed by the node")
	p.expectServing(old, "f")

	replaced = p.replace(t.Context())
	p.next("").disconnect()
	old.disconnect()
	testkit.Must(t, p.stop())
	p.expectFailure(replaced, "node is draining")
	p.expectFailure(p.replace(t.Context()), "node is draining")
}

// TestCrashAfterTakingOver: the command's remaining process stays.
func TestCrashAfterTakingOver(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	p := newPuppets(t, mpreg.Config{})
	p.supervise(2)
	for range 2 {
		defer p.next(offerF).Close()
	}
	replaced := p.replace(t.Context())
	faulty := p.next(offerF)
	defer p.next("").Close() // the replacement has moved on
	faulty.kill()
	p.expectFailure(replaced, "replaced 1 of 2", fmt.Sprintf("(PID %d) crashed after it had taken over: %s", faulty.pid, killedReason()))
}

// TestCrashDuringReplacement: the new process takes the place of the old one, and no third is started.
func TestCrashDuringReplacement(t *testing.T) {
	t.Parallel()
	p := newPuppets(t, mpreg.Config{})
	p.supervise(1)
	old := p.next(offerF)
	replaced := p.replace(t.Context())
	next := p.next("")
	old.kill()
	p.awaitExit(old, "WARN worker process exited while its replacement was starting", killedReason())
	next.Register(offerF)
	testkit.Must(t, testkit.Within(t, "the replacement", replaced))
	p.expectServing(next, "f")
	if len(p.started) > 0 {
		t.Error("another process was started")
	}
	next.disconnect()
}

// TestReplaceSeveralCommands: one that cannot start is tried at once despite its backoff, and does not hold up the other.
func TestReplaceSeveralCommands(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	p := newPuppets(t, mpreg.Config{})
	p.supervise(1)
	old := p.next(offerF)
	testkit.Must(t, p.server.Supervise(1, func() *exec.Cmd { return nil }))
	p.log.Await(t, "pause=200ms")
	replaced := p.replace(t.Context())
	next := p.next(offerF)
	old.awaitClose()
	p.expectFailure(replaced, "replaced 1 of 2", "command function returned nil")
	p.expectServing(next, "f")
	next.disconnect()
}

// awaitClose waits until the node closes the connection.
func (w puppet) awaitClose() {
	w.T.Helper()
	if _, message, err := w.ReadMessage(); err == nil {
		w.T.Errorf("got %s", message)
	}
}

// TestReplaceKeepsKeys: each new process gets exactly the keys of an old one.
func TestReplaceKeepsKeys(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	p := newPuppets(t, mpreg.Config{})
	var answering sync.WaitGroup
	defer answering.Wait()
	answerWith := func(position int) puppet {
		w := p.next(offerF)
		answering.Go(func() {
			for call := (testkit.WorkerCall{}); w.ReadJSON(&call) == nil; {
				w.Respond(call, strconv.Itoa(position))
			}
		})
		return w
	}
	owners := func() (all string) {
		for key := range 32 {
			position, err := mpreg.Call[int](t.Context(), p.server.Client().With(mpreg.Key(strconv.Itoa(key))), "f")
			testkit.Must(t, err)
			all += strconv.Itoa(position)
		}
		return all
	}
	for position := range 2 {
		p.supervise(1)
		defer answerWith(position).Close()
	}
	want := owners()
	replaced := p.replace(t.Context())
	for position := range 2 {
		defer answerWith(position).Close()
		if got := owners(); got != want {
			t.Errorf("beside new process %d: got %s, want %s", position, got, want)
		}
	}
	testkit.Must(t, testkit.Within(t, "the replacement", replaced))
	if got := owners(); got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}

// TestStandbyGetsNoShardedKey: calls that are queued when the new process registers stay with the old one.
func TestStandbyGetsNoShardedKey(t *testing.T) {
	t.Parallel()
	const offer = `{"fun":"f","sharded":true,"max_concurrent":4}`
	p := newPuppets(t, mpreg.Config{})
	p.supervise(1)
	old := p.next(offer)
	defer old.Close()
	for key := range 16 {
		go p.server.Client().With(mpreg.Key(key), mpreg.Timeout(time.Hour)).Call(t.Context(), "f")
	}
	testkit.Eventually(t, "a queue", func() bool { return p.server.Status().InFlight == 16 })
	p.replace(t.Context())
	successor := p.next(offer) // fails if a call precedes the response
	defer successor.Close()
	successor.NextCall()
}

// TestConcurrentReplacements: the second waits for the first, and then replaces what was started before it was called.
func TestConcurrentReplacements(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	p := newPuppets(t, mpreg.Config{})
	p.supervise(1)
	p.next(offerF).disconnect()
	first := p.replace(t.Context())
	between := p.next("")
	second := p.replace(t.Context())
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	p.expectFailure(p.replace(ctx), "waiting for another replacement")
	between.Register(offerF)
	testkit.Must(t, testkit.Within(t, "the first replacement", first))
	between.disconnect()
	last := p.next(offerF)
	testkit.Must(t, testkit.Within(t, "the second replacement", second))
	p.expectServing(last, "f")
	last.disconnect()
}

func TestStuckWorkerIsReplaced(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	const limited = `{"fun":"f","max_concurrent":2}`
	p := newPuppets(t, mpreg.Config{StuckWorkerTimeout: 20 * time.Millisecond})
	p.supervise(1)
	old := p.next("")
	old.Exchange(`{"what":"HELLO","answers_canceled":true,"offers":[`+limited+`]}`, `{"role":"server-response","u":"h","r":"ADDED","error":null}`)
	for range 2 {
		ctx, cancel := context.WithCancel(t.Context())
		p.call(ctx, "f")
		old.NextCall()
		cancel()
		old.Next()
	}
	next := p.next(limited)
	p.expectServing(next, "f")
	p.awaitExit(old, "INFO worker process exited after it was replaced", "exit status 0")
	next.disconnect()
}
