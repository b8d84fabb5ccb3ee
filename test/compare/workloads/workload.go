package main

import (
	"cmp"
	"context"
	"sync"
	"testing"
	"time"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/mpregtest"
)

// A workload is a series of equal calls.
type workload struct {
	send           func(ctx context.Context, c caller, t task) error // makes one call
	calls, clients int
	every          time.Duration // the time from one call to the next; 0 sends all at once
	timeout        time.Duration // 0 means defaultTimeout

	task   task          // what the function does
	upload int           // the bytes of an argument, or of an item of an input stream
	pause  time.Duration // the caller's wait after each item of a stream

	// replicas has an entry for each node with the functions: how long it takes for a call, besides the task's delay.
	// Without any, one node has the functions, and takes no time.
	replicas []time.Duration
}

const (
	defaultTimeout = 30 * time.Second

	// aftermath is how long the nodes are watched after the last call, because they report some problems late.
	aftermath = 2 * time.Minute
)

func (w workload) run(t *testing.T, h host) *report {
	r := newReport(h.memory.cachePercent > 0)
	cluster := w.startCluster(t, h, r)
	callers := make([]caller, w.clients)
	for i := range callers {
		callers[i] = h.newCaller(t, cluster, r)
		callers[i].pause = w.pause
		callers[i].report = r
	}

	watching, stopWatching := context.WithCancel(t.Context())
	var watcher sync.WaitGroup
	watcher.Go(func() { r.watch(watching, cluster) })

	upload := make([]byte, w.upload)
	var calls sync.WaitGroup
	for id := range w.calls {
		h.memory.runJob(id)
		calls.Go(func() {
			ctx, cancel := context.WithTimeout(t.Context(), cmp.Or(w.timeout, defaultTimeout))
			defer cancel()
			task := w.task
			task.ID = id
			task.Upload = upload
			r.sent(id)
			r.ended(id, w.send(ctx, callers[id%len(callers)], task))
		})
		sleep(w.every)
	}
	calls.Wait()
	sleep(aftermath)
	stopWatching()
	watcher.Wait()

	// A workload or a host that a mistake has broken would fail alike in all versions, and so compare nothing.
	if failed := r.failedCalls(); failed == w.calls || (failed > 0 && h == host{}) {
		t.Errorf("%d of %d calls have failed:\n%s", failed, w.calls, r.outcomes(""))
	}
	return r
}

// startCluster starts the replicas, after a node without functions if the callers need one. They connect to node 0.
func (w workload) startCluster(t *testing.T, h host, r *report) *mpregtest.Cluster {
	replicas := w.replicas
	if len(replicas) == 0 {
		replicas = []time.Duration{0}
	}
	gateways := 0
	if h.gateway || len(replicas) > 1 {
		gateways = 1
	}
	return mpregtest.NewCluster(t, gateways+len(replicas),
		mpregtest.Latency(h.latency),
		mpregtest.ServerOptions(func(int) []mpreg.ServerOption { return h.serverOptions(t, r) }),
		mpregtest.Setup(func(i int, s *mpreg.Server) error {
			if i < gateways {
				return nil
			}
			return service{r, replicas[i-gateways]}.register(s)
		}))
}

func sleep(d time.Duration) {
	time.Sleep(d) //nolint:forbidigo // the time is fake
}
