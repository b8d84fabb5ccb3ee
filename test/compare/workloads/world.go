package main

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/test/compare/simnet"
)

// A world is the cluster of a scenario, and all that an incident can act on.
type world struct {
	t       *testing.T
	host    host
	report  *report
	network *simnet.Network

	// nodes has the gateway, the providers and the spare node, in that order. Only the providers always exist.
	nodes     []*node
	providers []*node

	// An incident may change these before the nodes start.
	config   mpreg.Config
	function []mpreg.FuncOption
	tokens   *tokenProvider // nil if nodes require no token that expires

	stopping atomic.Bool // the scenario is over, so warnings no longer count
}

func newWorld(t *testing.T, s scenario) *world {
	w := &world{
		t:        t,
		host:     s.host,
		report:   newReport(),
		network:  simnet.New(simnet.Path{Latency: s.host.latency}),
		function: slices.Clone(s.workload.function),
	}
	replicas := s.workload.replicas
	if len(replicas) == 0 {
		replicas = []time.Duration{0}
	}
	if s.host.gateway || len(replicas) > 1 {
		w.addNode()
	}
	for _, delay := range replicas {
		n := w.addNode()
		n.service = &service{w.report, delay, new(atomic.Pointer[fault])}
		w.providers = append(w.providers, n)
	}
	if s.host.spare {
		w.addNode()
	}
	if s.incident != nil && s.incident.prepare != nil {
		s.incident.prepare(w)
	}
	return w
}

func (w *world) addNode() *node {
	n := &node{world: w, name: fmt.Sprintf("node-%d", len(w.nodes))}
	w.nodes = append(w.nodes, n)
	return n
}

// gateway returns the node to which callers connect.
func (w *world) gateway() *node { return w.nodes[0] }

func (w *world) spare() *node { return w.nodes[len(w.nodes)-1] }

// joinTime is how long the nodes get to find each other, and to measure their connections.
const joinTime = 10 * time.Second

func (w *world) start() {
	for _, n := range w.nodes {
		n.start()
	}
	sleep(joinTime)
	for _, n := range w.nodes {
		if status := n.running().server.Status(); status.Members.Alive != len(w.nodes) || !status.Ready {
			w.t.Fatalf("%s has not joined the other nodes: %+v", n.name, status)
		}
	}
}

// stop shuts all nodes down, because that must still work after an incident.
func (w *world) stop() {
	w.stopping.Store(true)
	each(w.nodes, (*node).drain)
}

// each calls f for all nodes at once, and waits.
func each(nodes []*node, f func(*node)) {
	var calls sync.WaitGroup
	for _, n := range nodes {
		calls.Go(func() { f(n) })
	}
	calls.Wait()
}

// watchInterval is how often the nodes are asked for their problems.
const watchInterval = 15 * time.Second

// watch records the problems of the nodes until ctx is done.
func (w *world) watch(ctx context.Context) {
	for wait(ctx, watchInterval) == nil {
		if w.recordProblems(noPhase) {
			w.report.count(signal{measure: "problem-seconds"}, int(watchInterval.Seconds()))
		}
	}
}

// inspect records what an operator sees at the end of a phase.
func (w *world) inspect(p phase) {
	w.recordProblems(p)
	for _, n := range w.nodes {
		if process := n.running(); process != nil {
			process.metrics.recordGauges(w.t, w.report, p)
		}
	}
}

// recordProblems reports whether any node has one.
func (w *world) recordProblems(p phase) (found bool) {
	for _, n := range w.nodes {
		process := n.running()
		if process == nil {
			continue
		}
		for _, symptom := range process.server.Status().Symptoms {
			if w.host.memory.cachePercent > 0 && isAboutHeap(symptom) {
				continue
			}
			found = true
			subject := symptom.Kind + "/" + symptom.Subject
			if symptom.Critical {
				subject += "/critical"
			}
			w.report.notice(signal{p, "problem", subject}, present)
		}
	}
	return found
}

// isAboutHeap reports whether a symptom only says that the process has little memory left. Beside a large cache that is
// true, and whether a node notices depends on when the garbage was last collected.
func isAboutHeap(s mpreg.Symptom) bool {
	return s.Kind == "limit" && slices.Contains([]string{"heap", "memory", "process_memory"}, s.Subject)
}
