//go:build unix

package chaos_test

import (
	"fmt"
	"math/rand/v2"
	"net"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/codec"
	"github.com/mpreg/mpreg/internal/testkit"
	"github.com/mpreg/mpreg/internal/testkit/nodetest"
)

const (
	soakNodes   = 3
	soakCallers = 48
	soakQuick   = 8 // of these callers; they make small calls only, and many of them
	soakRound   = 20 * time.Second
)

// TestSoak has three nodes, each a process of its own, run calls in real time while nodes are killed,
// drained and frozen, workers are killed, and functions are replaced. It goes on in rounds. After each
// all must be at rest, and its calls are compared with what the nodes and workers have recorded.
func TestSoak(t *testing.T) {
	testkit.SkipIfShort(t, "a cluster of processes under load")
	lasts := soakRound
	if *soak == 0 {
		lasts = time.Second
	}
	seed := uint64(max(*oneSeed, 0))
	s := newSoak(t, seed)
	var all tally
	for begun, round := time.Now(), 0; (round == 0 || time.Since(begun) < *soak) && !t.Failed(); round++ {
		sum := s.round(round, lasts)
		all.sum(sum)
		t.Logf("round %d: calls %d, ok %d, faults: %s; %s", round, sum.calls, sum.ok, list(sum.faults), s.usage())
	}
	t.Log(&all)
}

// runningSoak is a soak that runs.
type runningSoak struct {
	*scenario
	t       *testing.T
	nodes   *processes
	each    []*mpreg.Client // a client of each node
	ledger  *ledger         // of the workers, which run in this process
	workers *workers
}

func newSoak(t *testing.T, seed uint64) *runningSoak {
	s := &runningSoak{
		scenario: &scenario{seed: seed, nodes: soakNodes, lasts: soakRound, functions: soakFunctions(seed, soakNodes)},
		t:        t, nodes: startProcesses(t, soakNodes, seed), ledger: newLedger(),
	}
	s.workers = startWorkers(t, s.scenario, s.ledger, new(net.Dialer).DialContext, func(node int) string { return s.nodes.url(node) })
	byHTTP := new(httpCaller)
	t.Cleanup(byHTTP.transport.CloseIdleConnections)
	s.clients = append(s.clients, &caller{http: byHTTP})
	r := rand.New(rand.NewPCG(seed, 5))
	for i := range soakNodes {
		s.each = append(s.each, nodetest.Connect(t, s.nodes.url(i), mpreg.WithoutDiscovery()))
		byHTTP.urls = append(byHTTP.urls, "http"+strings.TrimPrefix(s.nodes.url(i), "ws"))
		urls := s.nodes.url(r.Perm(soakNodes)[:1+i]...)
		s.clients = append(s.clients, &caller{client: nodetest.Connect(t, urls)}, &caller{client: nodetest.Connect(t, urls, mpreg.WithCodec(codec.CBOR{}))})
	}
	return s
}

// round makes calls for a while, and checks them when nothing runs any more.
func (s *runningSoak) round(round int, lasts time.Duration) tally {
	end := time.Now().Add(lasts)
	calls := make([][]*call, soakCallers)
	var calling sync.WaitGroup
	for i := range calls {
		calling.Go(func() {
			r := rand.New(rand.NewPCG(s.seed, uint64(round*soakCallers+i)))
			for time.Now().Before(end) {
				c := s.newCall(r, fmt.Sprintf("r%d-%d-%d", round, i, len(calls[i])))
				if c.delay = time.Minute; i < soakQuick {
					c.graph = newGraph(r, c.id, "single", s.functions, soakNodes)
					w := &c.graph.commands[0].work
					w.Takes, w.Inner = 0, 0
					testkit.Delay(10 * time.Millisecond)
				}
				s.clients[c.client].do(s.t.Context(), c)
				calls[i] = append(calls[i], c)
			}
		})
	}
	sum := tally{scenarios: 1, faults: s.strike(rand.New(rand.NewPCG(s.seed, uint64(round))), end), wrong: make(map[string]int)}
	calling.Wait()
	for _, client := range s.each {
		testkit.Must(s.t, client.Ready(s.t.Context()))
	}
	s.workers.await(s.t)
	l := s.ledger
	defer l.reset()
	for _, left := range restless(s.t, s.each, l) {
		sum.wrong[leak]++
		s.t.Errorf("%v after round %d there is still: %s", patience, round, left)
	}
	s.nodes.takeStarts(l)
	sum.commands, sum.paths = l.total(), s.workers.takeCounts()
	for i, client := range s.each {
		report, err := mpreg.Call[keptReport](s.t.Context(), client.With(mpreg.OnNode(nodeName(i))), "kept")
		testkit.Must(s.t, err)
		sum.verified(s.t, report)
	}
	for _, some := range calls {
		for _, c := range some {
			sum.ended(c)
			sum.repeated += c.audit(l)
			if len(c.bad) > 0 {
				s.t.Errorf("call %v:%s", c, c.complaints(sum.wrong))
			}
		}
	}
	return sum
}

// strike has one fault follow the other until end, and returns how many there were of each kind. A
// worker is down during each. The first node is only frozen, so that what it uses can be compared
// from round to round.
func (s *runningSoak) strike(r *rand.Rand, end time.Time) map[string]int {
	count := make(map[string]int)
	pause := func() { testkit.Delay(time.Duration(r.Int64N(int64(3 * time.Second)))) }
	for time.Now().Before(end) {
		node, kind := r.IntN(soakNodes), []string{"kill", "kill", "drain", "freeze"}[r.IntN(4)]
		if node == 0 {
			kind = "freeze"
		}
		count[kind]++
		worker, which := r.IntN(soakNodes), r.IntN(workersPerNode)
		if s.workers.kill(worker, which) {
			count["kill worker"]++
		}
		switch kind {
		case "kill":
			s.nodes.kill(node)
			pause()
			s.nodes.start(node)
		case "drain":
			s.nodes.drain(node)
			s.nodes.start(node)
		case "freeze":
			s.nodes.freeze(node)
			pause()
			s.nodes.thaw(node)
		}
		s.workers.start(worker, which)
		pause()
	}
	return count
}

// atRest is more than a node or the clients use at rest, however long a soak has run: about 10 MB, 100
// goroutines and 30 descriptors.
var atRest = usage{HeapKB: 64_000, Goroutines: 400, Descriptors: 100}

// usage says what the first node and this process use. It fails the test if that is more than atRest.
func (s *runningSoak) usage() string {
	node, err := mpreg.Call[usage](s.t.Context(), s.each[0].With(mpreg.OnNode(nodeName(0))), "usage")
	testkit.Must(s.t, err)
	self, err := measureUsage()
	testkit.Must(s.t, err)
	for _, u := range []usage{node, self} {
		if u.HeapKB > atRest.HeapKB || u.Goroutines > atRest.Goroutines || u.Descriptors > atRest.Descriptors {
			s.t.Errorf("a process uses %v at rest, want at most %v", u, atRest)
		}
	}
	return fmt.Sprintf("%s: %v; clients: %v", nodeName(0), node, self)
}
