package memorytest_test

import (
	"context"
	"encoding/json"
	"fmt"
	"log/slog"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/gorilla/websocket"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/internal/testkit"
	"github.com/mpreg/mpreg/internal/testkit/nodetest"
)

const (
	resultLimit = 2 << 20 // MaxInFlightBytes
	resultSize  = 66 << 10
	resultCalls = 100

	resultsPerLimit = resultLimit / resultSize
)

// A reporter is the function "report". Its result is large if its argument is true.
type reporter struct {
	duration      time.Duration // of a call with a large result
	maxConcurrent int
	large         atomic.Int64 // results so far
}

func (r *reporter) report(ctx context.Context, large bool) string {
	if !large {
		return ""
	}
	select {
	case <-time.After(r.duration):
	case <-ctx.Done():
		return ""
	}
	r.large.Add(1)
	return strings.Repeat("x", resultSize)
}

// An executor provides a reporter to the clients of the node "entry".
type executor func(t *testing.T, hosts testkit.Network, entry *mpreg.Server, r *reporter)

var executors = map[string]executor{"local": runLocally, "relayed": runRemotely, "worker": runOnWorker}

func runLocally(_ *testing.T, _ testkit.Network, s *mpreg.Server, r *reporter) {
	if r.maxConcurrent == 0 {
		s.MustRegister("report", r.report)
		return
	}
	s.MustRegister("report", mpreg.Func(r.report, mpreg.MaxConcurrent(r.maxConcurrent), mpreg.MaxQueued(10*resultCalls)))
}

func runRemotely(t *testing.T, hosts testkit.Network, entry *mpreg.Server, r *reporter) {
	t.Helper()
	far := serveResults(t, hosts, "far", entry.URL())
	runLocally(t, hosts, far, r)
	nodetest.Acquainted(t, entry, far)
	testkit.Pass(time.Second)
}

func runOnWorker(t *testing.T, hosts testkit.Network, entry *mpreg.Server, r *reporter) {
	t.Helper()
	w := testkit.DialWorker(t, entry.URL(), websocket.Dialer{NetDialContext: hosts.Dial})
	offer := `{"fun":"report"}`
	if r.maxConcurrent > 0 {
		offer = fmt.Sprintf(`{"fun":"report","max_concurrent":%d}`, r.maxConcurrent)
	}
	w.Register(offer)
	testkit.Must(t, w.SetReadDeadline(time.Time{}))
	writing := make(chan struct{}, 1)
	answer := func(call testkit.WorkerCall) {
		result := r.report(t.Context(), string(call.Args[0]) == "true")
		writing <- struct{}{}
		defer func() { <-writing }()
		_ = w.WriteJSON(map[string]string{"role": "internal-answer", "u": call.U, "answer": result})
	}
	go func() {
		for {
			_, message, err := w.ReadMessage()
			if err != nil {
				return
			}
			var call testkit.WorkerCall
			if json.Unmarshal(message, &call) == nil && call.Role == "internal-rpc" {
				go answer(call)
			}
		}
	}()
}

func serveResults(t *testing.T, hosts testkit.Network, name string, peers ...string) *mpreg.Server {
	t.Helper()
	cfg := mpreg.Config{MaxInFlightBytes: resultLimit, WriteTimeout: time.Hour, PingInterval: -1, Peers: peers}
	return nodetest.Serve(t, cfg, mpreg.WithListener(hosts[name]), mpreg.WithDialer(hosts.Dial), mpreg.WithLogger(slog.New(slog.DiscardHandler)))
}

// serveReporter starts the node "entry", and returns a client that has made the given calls of r.
func serveReporter(t *testing.T, run executor, r *reporter, earlier ...bool) (testkit.Network, *mpreg.Client) {
	t.Helper()
	hosts := testkit.NewNetwork("entry", "far")
	entry := serveResults(t, hosts, "entry")
	run(t, hosts, entry, r)
	c := nodetest.Connect(t, entry.URL(), mpreg.WithDialer(hosts.Dial))
	for _, large := range earlier {
		_, err := c.Call(t.Context(), "report", large)
		testkit.Must(t, err)
	}
	r.large.Store(0)
	return hosts, c
}

// TestResultsOfSlowFunctions checks that a client that reads nothing gets no more results than fit the limit.
func TestResultsOfSlowFunctions(t *testing.T) {
	for _, tt := range []struct {
		name          string
		duration      time.Duration
		maxConcurrent int
		earlier       []bool // calls by another client
		smallEvery    int
	}{
		{name: "slow", duration: 3 * time.Second, earlier: []bool{true}},
		{name: "mixed sizes", duration: 3 * time.Second, earlier: []bool{true, false, true, false}, smallEvery: 2},
		{name: "first calls in a queue", duration: 3 * time.Second, maxConcurrent: 10},
		{name: "small until now", duration: 3 * time.Second, maxConcurrent: 10, earlier: []bool{false}},
	} {
		for where, run := range executors {
			for how, connect := range transports {
				t.Run(tt.name+"/"+where+"/"+how, func(t *testing.T) {
					synctest.Test(t, func(t *testing.T) {
						r := &reporter{duration: tt.duration, maxConcurrent: tt.maxConcurrent}
						hosts, other := serveReporter(t, run, r, tt.earlier...)
						ctx, cancel := context.WithCancel(t.Context())
						n := &network{url: "ws://entry:1", connect: hosts.Dial, closed: ctx}
						defer n.callers.Wait()
						defer cancel()
						call, err := connect(ctx, n)
						testkit.Must(t, err)
						n.stallReads.Store(true)
						for i := range resultCalls {
							large := tt.smallEvery == 0 || i%tt.smallEvery != 0
							n.callers.Go(func() { call(i, "report", fmt.Append(nil, large)) })
						}
						testkit.Pass(10 * tt.duration)
						if got := r.large.Load(); got == 0 || got > resultsPerLimit {
							t.Errorf("%d results are unread, and %d fit the limit", got, resultsPerLimit)
						}
						_, err = other.With(mpreg.Timeout(tt.duration+time.Millisecond)).Call(t.Context(), "report", true)
						testkit.Must(t, err)
					})
				})
			}
		}
	}
}

// TestResultsOfGraphs checks the same for graphs, and that they all succeed once the client reads.
func TestResultsOfGraphs(t *testing.T) {
	const requests = 20 // of two large results each
	for _, tt := range []struct {
		name, commands string
		maxConcurrent  int
		earlier        []bool
	}{
		{
			name: "batch", earlier: []bool{true},
			commands: `{"name":"a","fun":"report","args":[true]},{"name":"b","fun":"report","args":[true]}`,
		},
		{
			name: "queued fan-out", maxConcurrent: 8,
			commands: `{"name":"a","fun":"echo","args":[[true,true]]},` +
				`{"name":"b","fun":"report","args":[null],"refs":{"/args/0":["a"]},"for_each":["/args/0"]}`,
		},
	} {
		for where, run := range executors {
			t.Run(tt.name+"/"+where, func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					r := &reporter{duration: 2 * time.Second, maxConcurrent: tt.maxConcurrent}
					hosts, _ := serveReporter(t, run, r, tt.earlier...)
					ws := testkit.Dial(t, "ws://entry", websocket.Dialer{NetDialContext: hosts.Dial})
					for i := range requests {
						ws.Send(fmt.Sprintf(`{"role":"rpc","u":"%d","refs":"strict","cmds":[%s]}`, i, tt.commands))
						synctest.Wait()
					}
					testkit.Pass(10 * r.duration)
					if got := r.large.Load(); got == 0 || got > resultsPerLimit {
						t.Errorf("%d results are unread, and %d fit the limit", got, resultsPerLimit)
					}
					for range requests {
						if response := ws.Next(); len(response) < 2*resultSize {
							t.Fatal(response)
						}
					}
				})
			})
		}
	}
}

// TestQueuedFirstCallsSucceed checks that calls that give up their place in a queue to wait for budget all run, once.
func TestQueuedFirstCallsSucceed(t *testing.T) {
	for where, run := range executors {
		t.Run(where, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				const calls = 40
				r := &reporter{duration: 2 * time.Second, maxConcurrent: 10}
				_, c := serveReporter(t, run, r)
				var callers sync.WaitGroup
				for range calls {
					callers.Go(func() {
						if _, err := c.Call(t.Context(), "report", true); err != nil {
							t.Error(err)
						}
					})
				}
				callers.Wait()
				if got := r.large.Load(); got != calls {
					t.Errorf("the function ran %d times, want %d", got, calls)
				}
			})
		})
	}
}

// TestReadingClientKeepsConcurrency checks that a client that reads may use its whole budget for a slow function.
func TestReadingClientKeepsConcurrency(t *testing.T) {
	const perRound, rounds = resultLimit/8/resultSize + 1, 5
	for where, run := range executors {
		t.Run(where, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				r := &reporter{duration: 5 * time.Second}
				_, c := serveReporter(t, run, r, true)
				c = c.With(mpreg.Timeout(rounds*r.duration + time.Second))
				var calls sync.WaitGroup
				for range perRound * rounds {
					calls.Go(func() {
						if _, err := c.Call(t.Context(), "report", true); err != nil {
							t.Error(err)
						}
					})
				}
				calls.Wait()
			})
		})
	}
}
