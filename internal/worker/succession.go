package worker

import (
	"maps"
	"time"

	"github.com/mpreg/mpreg/internal/registry"
)

// settleTime is how long after its last HELLO a restarted worker is taken to have registered all its functions.
const settleTime = time.Second

// A Succession is the workers of a supervised process, across its restarts. When one of them exits, the node expects its
// offers back, so that their calls wait or are unavailable. That lasts until a successor has been registered for
// settleTime, whichever functions it has. It is safe for concurrent use.
type Succession struct {
	pool *Pool

	// Guarded by Pool.mu.
	workers  map[*Worker]bool  // those that have registered and not exited
	expected map[string]*group // by offerID; only their names and locs matter
	exitedAt time.Time
	settling *time.Timer // runs while there are both workers and expected offers; otherwise nil
	ended    bool
}

// NewSuccession returns a succession without workers. The caller must End it.
func (p *Pool) NewSuccession() *Succession {
	return &Succession{pool: p, workers: make(map[*Worker]bool), expected: make(map[string]*group)}
}

// Add records that w has registered functions. It must be called after each HELLO, before the worker's next message is read.
func (s *Succession) Add(w *Worker) {
	p := s.pool
	p.mu.Lock()
	defer p.mu.Unlock()
	if s.ended {
		return
	}
	s.workers[w] = true
	p.successions[w] = s
	s.resetTimer()
}

// End records that the process will not be started again. It is idempotent.
func (s *Succession) End() {
	s.pool.update(func(tx *registry.Tx) {
		s.ended = true
		for w := range s.workers {
			delete(s.pool.successions, w)
		}
		s.forget(tx)
	})
}

// exit expects the offers of w back, before they are removed. The caller holds Pool.mu.
func (s *Succession) exit(tx *registry.Tx, w *Worker) {
	delete(s.workers, w)
	delete(s.pool.successions, w)
	if len(s.expected)+len(w.groups) > 2*maxWorkerOffers { // a crash loop may register new names each time
		clear(s.expected)
	}
	for g := range w.groups {
		s.expected[offerID(g.name, g.locs)] = g
	}
	if len(w.groups) > 0 {
		s.exitedAt = time.Now()
		s.pool.restarting[s] = true
		s.pool.publishRestart(tx)
	}
	s.resetTimer()
}

// resetTimer starts settleTime again, or stops it. The caller holds Pool.mu.
func (s *Succession) resetTimer() {
	if s.settling != nil {
		s.settling.Stop()
		s.settling = nil
	}
	if len(s.workers) == 0 || len(s.expected) == 0 {
		return
	}
	var timer *time.Timer
	timer = time.AfterFunc(settleTime, func() {
		s.pool.update(func(tx *registry.Tx) {
			if s.settling == timer { // otherwise it was stopped too late
				s.forget(tx)
			}
		})
	})
	s.settling = timer
}

// forget stops expecting offers. The caller holds Pool.mu.
func (s *Succession) forget(tx *registry.Tx) {
	clear(s.expected)
	s.resetTimer()
	if s.pool.restarting[s] {
		delete(s.pool.restarting, s)
		s.pool.publishRestart(tx)
	}
}

// publishRestart tells the registry what all successions expect. The caller holds p.mu.
func (p *Pool) publishRestart(tx *registry.Tx) {
	if len(p.restarting) == 0 {
		tx.SetRestart(nil)
		return
	}
	var since time.Time
	expected := make(map[string]*group)
	for s := range p.restarting {
		maps.Copy(expected, s.expected)
		if s.exitedAt.After(since) {
			since = s.exitedAt
		}
	}
	tx.SetRestart(registry.NewRestart(since, func(yield func(string, []string) bool) {
		for _, g := range expected {
			if !yield(g.name, g.locs) {
				return
			}
		}
	}))
}
