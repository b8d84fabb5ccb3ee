package chaos_test

import (
	"context"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/gorilla/websocket"

	"github.com/mpreg/mpreg"
)

const (
	workersPerNode = 2 // so that a node can retry at another worker
	reconnectDelay = 100 * time.Millisecond
)

// workers are the workers of all nodes. Only the test's own goroutine starts and kills them.
type workers struct {
	ledger  *ledger
	dialer  websocket.Dialer
	byNode  map[int][]*worker
	running sync.WaitGroup

	mu     sync.Mutex
	counts map[string]int
}

// worker is a program that offers functions to one node, and reconnects until it is killed.
type worker struct {
	*workers
	node      int
	url       string
	functions []*function
	stop      context.CancelFunc // nil while it is down
	offering  *atomic.Bool       // of its current process
}

// startWorkers starts workers for each node that needs them, and waits until they offer their functions.
// They are killed when the test ends.
func startWorkers(t *testing.T, s *scenario, l *ledger, dial mpreg.DialFunc, url func(node int) string) *workers {
	ws := &workers{ledger: l, dialer: websocket.Dialer{NetDialContext: dial}, byNode: make(map[int][]*worker)}
	for node := range s.nodes {
		functions := slices.DeleteFunc(slices.Clone(s.functions), func(f *function) bool { return !f.workers[node] })
		for i := 0; i < workersPerNode && len(functions) > 0; i++ {
			ws.byNode[node] = append(ws.byNode[node], &worker{workers: ws, node: node, url: url(node), functions: functions})
			ws.start(node, i)
		}
	}
	t.Cleanup(func() {
		for node, some := range ws.byNode {
			for i := range some {
				ws.kill(node, i)
			}
		}
		ws.running.Wait()
	})
	ws.await(t)
	return ws
}

// start starts a worker of a node, if it has any and that one is down.
func (ws *workers) start(node, which int) {
	if len(ws.byNode[node]) == 0 {
		return
	}
	w := ws.byNode[node][which%workersPerNode]
	if w.stop != nil {
		return
	}
	ctx, stop := context.WithCancel(context.Background())
	offering := new(atomic.Bool)
	w.stop, w.offering = stop, offering
	ws.running.Go(func() {
		for ctx.Err() == nil {
			w.serve(ctx, offering)
			offering.Store(false)
			select {
			case <-time.After(reconnectDelay):
			case <-ctx.Done():
			}
		}
	})
}

// kill drops a worker's connection without notice. It reports whether the worker was running.
func (ws *workers) kill(node, which int) bool {
	if len(ws.byNode[node]) == 0 {
		return false
	}
	w := ws.byNode[node][which%workersPerNode]
	if w.stop == nil {
		return false
	}
	ws.ledger.recordCrash()
	w.stop()
	w.stop = nil
	return true
}

// await starts the workers that are down, and waits until all offer their functions.
func (ws *workers) await(t *testing.T) {
	start := time.Now()
	poll := time.Tick(10 * time.Millisecond)
	for _, node := range slices.Sorted(maps.Keys(ws.byNode)) {
		for i, w := range ws.byNode[node] {
			for ws.start(node, i); !w.offering.Load(); <-poll {
				if time.Since(start) > patience {
					t.Fatalf("worker %d of %s cannot offer its functions", i, nodeName(node))
				}
			}
		}
	}
}

func (ws *workers) count(what string) {
	ws.mu.Lock()
	defer ws.mu.Unlock()
	addAll(&ws.counts, map[string]int{what: 1})
}

// takeCounts returns what the workers have done since its last call.
func (ws *workers) takeCounts() map[string]int {
	ws.mu.Lock()
	defer ws.mu.Unlock()
	counts := ws.counts
	ws.counts = nil
	return counts
}
