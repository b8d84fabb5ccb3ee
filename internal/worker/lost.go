package worker

import (
	"cmp"
	"slices"
	"time"

	"github.com/mpreg/mpreg/internal/health"
)

// A Lost is a worker that has crashed or stopped responding, and that the node cannot restart itself.
type Lost struct {
	Function string // one of those that it had
	Address  string
	Cause    string
	at       time.Time
	replaced bool
}

// AddLost records that w is about to be removed, although it has not said goodbye. The record lasts for
// [health.CrashWindow].
func (p *Pool) AddLost(w *Worker, cause error) {
	const maxLost = 100
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.successions[w] != nil || len(w.groups) == 0 {
		return
	}
	lost := Lost{Address: w.RemoteAddr(), Cause: cause.Error(), at: time.Now()}
	for g := range w.groups {
		lost.Function = min(cmp.Or(lost.Function, g.name), g.name)
	}
	p.lost = append(p.lost[max(len(p.lost)-maxLost+1, 0):], lost)
}

// replaceLost marks the record of one lost worker that new offers stand in for. The caller holds p.mu.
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

// Lost returns the workers that were recently lost, if they have no successor or their function keeps losing workers.
func (p *Pool) Lost() (list []Lost) {
	const often, lately = 3, time.Minute
	p.mu.Lock()
	defer p.mu.Unlock()
	p.lost = slices.DeleteFunc(p.lost, Lost.expired)
	losses := make(map[string]int)
	for _, lost := range p.lost {
		losses[lost.Function]++
		if !lost.replaced || losses[lost.Function] >= often && time.Since(lost.at) < lately {
			list = append(list, lost)
		}
	}
	return list
}
