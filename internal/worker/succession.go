package worker

import (
	"maps"
	"time"

	"github.com/mpreg/mpreg/internal/registry"
)

// settleTime is how long after its last HELLO a restarted worker is taken to have registered all its functions.
const settleTime = time.Second

// A Succession tracks the workers of one supervised process across its restarts.
//
// When a supervised worker exits, its functions are probably about to return. The succession therefore lists them in
// the registry as expected, so that their calls wait or fail as unavailable, instead of failing as not found. The
// expectation ends once a successor has been registered for settleTime, even if the successor lacks some of the
// functions: the new version may have dropped them. The expectation also ends with End.
//
// A Succession is safe for concurrent use.
type Succession struct {
	pool *Pool

	// Guarded by Pool.mu.
	workers  map[*Worker]bool  // the workers that have registered and not exited
	expected map[string]*group // the offers expected to return, by offerID; only names and locs are used
	exitedAt time.Time         // when a worker with offers last exited
	settling *time.Timer       // the settleTime timer; nil unless there are both workers and expected offers
	ended    bool              // End has been called
}

// NewSuccession returns a succession without workers. The caller must End it.
func (p *Pool) NewSuccession() *Succession {
	return &Succession{pool: p, workers: make(map[*Worker]bool), expected: make(map[string]*group)}
}

// Add records that w has registered functions. It must be called after each HELLO, before the worker's next message is
// read.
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

// exit records that w is exiting, and that its offers are expected to return. It must be called before the offers are
// removed. The caller holds Pool.mu.
func (s *Succession) exit(tx *registry.Tx, w *Worker) {
	delete(s.workers, w)
	delete(s.pool.successions, w)
	if len(s.expected)+len(w.groups) > 2*maxWorkerOffers {
		// Bound the memory: a process in a crash loop may register new names each time.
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

// resetTimer stops the settling timer, and starts a new one if a worker is registered while offers are expected. The
// caller holds Pool.mu.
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
			if s.settling == timer { // otherwise resetTimer ran after this timer had fired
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

// publishRestart gives the registry the expected offers of all successions, with the time of the latest exit. The
// caller holds p.mu.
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
