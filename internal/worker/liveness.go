package worker

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"github.com/mpreg/mpreg/internal/route"
)

// This file has the methods with which the supervisor and the node's status inspect workers, and with which the
// supervisor deals with a worker that hangs.

// LastReceived returns when the worker last sent anything, such as a reply to a ping.
func (w *Worker) LastReceived() time.Time { return w.link.LastReceived() }

// PendingCalls returns the IDs of the worker's calls whose callers are still waiting.
func (w *Worker) PendingCalls() []string {
	w.mu.Lock()
	defer w.mu.Unlock()
	return slices.Collect(maps.Keys(w.calls))
}

// HasServed reports whether the worker has responded to any call.
func (w *Worker) HasServed() bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.served
}

// LeftAt returns when the worker announced with a GOODBYE that it is stopping. It returns nil if the worker has made no
// such announcement, or has registered functions again since.
func (w *Worker) LeftAt() *time.Time { return w.leftAt.Load() }

// SetUnresponsive sets whether new calls prefer the node's other workers to w. The keys of w then move to those workers
// too. The supervisor sets it for a worker that is silent, and also for a worker that is on standby or has been
// replaced.
func (w *Worker) SetUnresponsive(unresponsive bool) { w.routing.SetSuspect(unresponsive) }

// Abort closes the worker's link immediately. Its pending attempts end as after a crash, so idempotent calls may be
// retried; see [Pool.Disconnect].
func (w *Worker) Abort(cause error) { w.link.Abort(cause) }

// Avoided returns the workers that are unresponsive or ejected for bad health, and so get calls without a key only as
// probes or as a last resort. Each worker maps to the alphabetically first function for which it is avoided.
func (p *Pool) Avoided() map[*Worker]string {
	p.mu.Lock()
	defer p.mu.Unlock()
	avoided := make(map[*Worker]string)
	for _, g := range p.groups {
		g.mu.Lock()
		for _, m := range g.members {
			if (slotRequest{}).healthState(m) >= route.Ejected {
				avoided[m.worker] = min(cmp.Or(avoided[m.worker], g.name), g.name)
			}
		}
		g.mu.Unlock()
	}
	return avoided
}

// ByFunction returns the workers by function name. A worker that offers a function with several sets of locs is listed
// once for each set.
func (p *Pool) ByFunction() map[string][]*Worker {
	p.mu.Lock()
	defer p.mu.Unlock()
	workers := make(map[string][]*Worker)
	for _, g := range p.groups {
		g.mu.Lock()
		for _, m := range g.members {
			workers[g.name] = append(workers[g.name], m.worker)
		}
		g.mu.Unlock()
	}
	return workers
}

// RemoteAddr returns the address of the worker's connection.
func (w *Worker) RemoteAddr() string { return w.link.RemoteAddr() }
