package worker

import (
	"cmp"
	"slices"
	"time"

	"github.com/mpreg/mpreg/internal/health"
)

const (
	// maxLost limits the records of lost workers. The oldest record is dropped first.
	maxLost = 100

	// A function keeps losing workers once it has repeatedLosses records. From that record on, a loss is reported until
	// it is repeatedLossAge old, even if the worker has been replaced.
	repeatedLosses  = 3
	repeatedLossAge = time.Minute
)

// A Lost records a worker that has crashed or stopped responding, and that the node cannot restart because it does not
// supervise the worker. The records let the node's status report missing workers.
type Lost struct {
	Function string // the alphabetically first of the worker's functions
	Address  string
	Cause    string
	at       time.Time // when the worker was lost
	replaced bool      // a later registration of Function has taken the worker's place
}

// AddLost records that the link of w has closed abnormally. It must be called before the worker's offers are removed.
// It ignores supervised workers and workers without offers. The record lasts for [health.CrashWindow].
func (p *Pool) AddLost(w *Worker, cause error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	supervised := p.successions[w] != nil
	if supervised || len(w.groups) == 0 {
		return
	}
	lost := Lost{Address: w.RemoteAddr(), Cause: cause.Error(), at: time.Now()}
	for g := range w.groups {
		lost.Function = min(cmp.Or(lost.Function, g.name), g.name)
	}
	excess := max(len(p.lost)-maxLost+1, 0)
	p.lost = append(p.lost[excess:], lost)
}

// replaceLost marks the oldest unreplaced record whose function is among the new offers as replaced. One registration
// replaces at most one lost worker. The caller holds p.mu.
func (p *Pool) replaceLost(offers []workerOffer) {
	offered := func(lost Lost) bool {
		return !lost.replaced && slices.ContainsFunc(offers, func(o workerOffer) bool { return o.Function == lost.Function })
	}
	p.lost = slices.DeleteFunc(p.lost, Lost.expired)
	if i := slices.IndexFunc(p.lost, offered); i >= 0 {
		p.lost[i].replaced = true
	}
}

func (l Lost) expired() bool { return time.Since(l.at) > health.CrashWindow }

// Lost returns the recently lost workers that have not been replaced, oldest first. It includes replaced workers if
// their function keeps losing workers, so that quick restarts do not hide a crash loop.
func (p *Pool) Lost() (list []Lost) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.lost = slices.DeleteFunc(p.lost, Lost.expired)
	losses := make(map[string]int)
	for _, lost := range p.lost {
		losses[lost.Function]++
		keepsLosing := losses[lost.Function] >= repeatedLosses
		if !lost.replaced || (keepsLosing && time.Since(lost.at) < repeatedLossAge) {
			list = append(list, lost)
		}
	}
	return list
}
