package clienttest_test

import (
	"bufio"
	"fmt"
	"io"
	"maps"
	"os/exec"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/internal/testkit"
	"github.com/mpreg/mpreg/internal/testkit/nodetest"
)

// TestRollingRestart replaces every node and every worker while calls run. No call may fail.
func TestRollingRestart(t *testing.T) {
	t.Parallel()
	eachLoad(t, func(t *testing.T, l *load) {
		var ports, urls []string
		for range 3 {
			port := testkit.FreePort(t)
			ports, urls = append(ports, port), append(urls, "ws://127.0.0.1:"+port)
		}
		nodes, stops := make([]*mpreg.Server, len(ports)), make([]func() error, len(ports))
		startNode := func(i int) {
			port, _ := strconv.Atoi(ports[i])
			nodes[i], stops[i] = l.startNode(mpreg.Config{Port: port, Peers: urls})
		}
		for i := range nodes {
			startNode(i)
		}
		nodetest.Acquainted(t, nodes...)
		workers := []*program{l.start("worker", urls...), l.start("worker", urls[1], urls[2], urls[0])}
		caller := l.start(l.caller, urls...)

		for i := range nodes {
			l.awaitProgress()
			testkit.Must(t, stops[i]())
			testkit.AwaitClosed(t, ports[i])
			startNode(i)
			for _, other := range nodes {
				testkit.Eventually(t, "the new node has joined", func() bool {
					return nodetest.StateAt(other, nodes[i].ID()) == mpreg.MemberAlive
				})
			}
		}
		for i, old := range workers {
			l.awaitProgress()
			workers[i] = l.start("worker", urls...)
			testkit.Within(t, "a call on the new worker", workers[i].printed)
			old.terminate()
		}
		l.awaitProgress()
		if failed := l.finish(caller, workers...); len(failed) > 0 {
			t.Errorf("calls failed: %v", failed)
		}
	})
}

// TestConnectionResets resets the connections of a caller and a worker while calls run.
func TestConnectionResets(t *testing.T) {
	t.Parallel()
	const resets = 20
	eachLoad(t, func(t *testing.T, l *load) {
		a, _ := l.startNode(mpreg.Config{})
		b, _ := l.startNode(mpreg.Config{Peers: []string{a.URL()}})
		nodetest.Acquainted(t, a, b)
		toCaller, toWorker := testkit.NewProxy(t, a.URL()), testkit.NewProxy(t, b.URL())
		worker, caller := l.start("worker", toWorker.URL), l.start(l.caller, toCaller.URL)
		for i := range resets {
			l.awaitProgress()
			if i%4 == 0 { // less often, because a worker pauses before it reconnects
				toWorker.Reset()
				l.awaitProgress()
			}
			testkit.Eventually(t, "a connection to reset", func() bool { return toCaller.Reset() > 0 })
		}
		l.awaitProgress()
		failed := l.finish(caller, worker)
		if failed["1012 maybe"] == 0 {
			t.Error("no reset interrupted a call")
		}
		for outcome := range failed {
			if outcome != "1012 maybe" && outcome != "1012 no" {
				t.Errorf("calls failed with %s", outcome)
			}
		}
	})
}

// A load is a cluster in which testdata/load calls functions that are not idempotent: "on_node" in
// Go and "on_worker" in the script's language. Each call has a unique ID.
type load struct {
	t           *testing.T
	interpreter testkit.Interpreter
	caller      string // the script's mode

	mu        sync.Mutex
	runs      map[string]int    // by ID
	outcomes  map[string]string // by ID: "ok", or the error's code and executed
	succeeded map[string]int    // by function
}

func eachLoad(t *testing.T, test func(*testing.T, *load)) {
	python := func(t testing.TB) testkit.Interpreter { return testkit.Python(t) }
	currentPython := func(t testing.TB) testkit.Interpreter { return testkit.CurrentPython(t) }
	for _, variant := range []struct {
		name, caller string
		interpreter  func(testing.TB) testkit.Interpreter
	}{
		{"python", "caller", python},
		{"current-python", "caller", currentPython},
		{"python-blocking", "blocking-caller", currentPython},
		{"javascript", "caller", testkit.NodeJS},
	} {
		t.Run(variant.name, func(t *testing.T) {
			t.Parallel()
			test(t, &load{
				t: t, interpreter: variant.interpreter(t), caller: variant.caller,
				runs: map[string]int{}, outcomes: map[string]string{}, succeeded: map[string]int{},
			})
		})
	}
}

func (l *load) startNode(cfg mpreg.Config) (_ *mpreg.Server, stop func() error) {
	s := nodetest.NewServer(l.t, cfg)
	testkit.Must(l.t, s.Register("on_node", func(id string) string {
		l.record(id + " ran")
		testkit.Delay(5 * time.Millisecond) // keeps calls in flight
		return id
	}))
	return s, nodetest.Run(l.t, s)
}

// record takes a line of a script: an ID, and "ran" or the outcome of the call.
func (l *load) record(line string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	id, event, _ := strings.Cut(line, " ")
	if event == "ran" {
		l.runs[id]++
		return
	}
	l.outcomes[id] = event
	if function, _, _ := strings.Cut(id, "-"); event == "ok" {
		l.succeeded[function]++
	}
}

// awaitProgress waits until more calls of each function have succeeded than can have been in flight.
func (l *load) awaitProgress() {
	l.t.Helper()
	const inFlight = 4 // per function
	succeeded := func() map[string]int {
		l.mu.Lock()
		defer l.mu.Unlock()
		return maps.Clone(l.succeeded)
	}
	before := succeeded()
	testkit.Eventually(l.t, "calls succeed", func() bool {
		now := succeeded()
		return now["on_node"] > before["on_node"]+3*inFlight && now["on_worker"] > before["on_worker"]+3*inFlight
	})
}

// finish stops the scripts, checks each outcome against the runs, and counts the failed calls by outcome.
func (l *load) finish(caller *program, workers ...*program) (failed map[string]int) {
	_ = caller.stdin.Close()
	caller.wait()
	for _, w := range workers {
		w.terminate()
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	failed = map[string]int{}
	var repeated, wronglyDenied int
	for id, outcome := range l.outcomes {
		runs := l.runs[id]
		switch {
		case runs > 1:
			repeated++
		case runs == 1 && strings.HasSuffix(outcome, " no"):
			wronglyDenied++
		case runs == 0 && outcome == "ok":
			l.t.Errorf("%s succeeded without running", id)
		}
		if outcome != "ok" {
			failed[outcome]++
		}
	}
	for id := range l.runs {
		if l.outcomes[id] == "" {
			l.t.Errorf("%s ran, but has no outcome", id)
		}
	}
	summary := fmt.Sprintf("%d calls, %d ran twice, %d ran but were reported as not executed; failed, by code and executed: %v",
		len(l.outcomes), repeated, wronglyDenied, failed)
	if repeated+wronglyDenied > 0 {
		l.t.Error(summary)
	} else {
		l.t.Log(summary)
	}
	return failed
}

// A program is a running testdata/load.
type program struct {
	t       *testing.T
	cmd     *exec.Cmd
	stdin   io.Closer
	printed chan bool // gets a value at the first line
	exited  <-chan testkit.Outcome[bool]
}

func (l *load) start(mode string, urls ...string) *program {
	cmd := l.interpreter.Command(l.t.Context(), "testdata/load"+l.interpreter.Extension, mode, strings.Join(urls, ","))
	cmd.Stderr = l.t.Output()
	stdin, err := cmd.StdinPipe()
	testkit.Must(l.t, err)
	stdout, err := cmd.StdoutPipe()
	testkit.Must(l.t, err)
	testkit.Must(l.t, cmd.Start())

	p := &program{t: l.t, cmd: cmd, stdin: stdin, printed: make(chan bool, 1)}
	done := make(chan struct{})
	p.exited = testkit.Later(func() (bool, error) {
		defer close(done)
		first := sync.OnceFunc(func() { p.printed <- true })
		for lines := bufio.NewScanner(stdout); lines.Scan(); first() {
			l.record(lines.Text())
		}
		return true, cmd.Wait()
	})
	l.t.Cleanup(func() { <-done }) // the test's context kills it
	return p
}

func (p *program) wait() {
	p.t.Helper()
	testkit.Must(p.t, testkit.Within(p.t, "the script's exit", p.exited).Err)
}

func (p *program) terminate() {
	p.t.Helper()
	testkit.Must(p.t, p.cmd.Process.Signal(syscall.SIGTERM))
	p.wait()
}
