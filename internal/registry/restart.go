package registry

import (
	"iter"
	"time"

	"github.com/mpreg/mpreg/internal/rpcerr"
)

// A Restart lists the offers that a node expects back, because their workers have exited and are being started again.
// Some may be registered by now, or by other workers. It is immutable.
type Restart struct {
	Since  time.Time             // of the latest exit
	Offers map[string][][]string // sets of locs by function
}

// NewRestart returns the restart of the given offers, as function and locs.
func NewRestart(since time.Time, offers iter.Seq2[string, []string]) *Restart {
	r := &Restart{Since: since, Offers: make(map[string][][]string)}
	for function, locs := range offers {
		r.Offers[function] = append(r.Offers[function], locs)
	}
	return r
}

// Restart returns the offers that are expected back, or nil if there are none.
func (r *Registry) Restart() *Restart { return r.restart.Load() }

// RestartingError returns the error for a call that only a restarting worker could run.
func RestartingError(name string, locs []string) *rpcerr.Error {
	return rpcerr.New(rpcerr.Unavailable, rpcerr.ExecutedNo, "the worker that provides function %q %s is restarting; retry later",
		name, DescribeLocs(locs)).WithDetail(rpcerr.DetailRestarting, true)
}

// SetRestart replaces the result of [Registry.Restart]. Lookups take no lock, so it must precede the removal of the offers.
func (tx *Tx) SetRestart(restart *Restart) {
	tx.registry.restart.Store(restart)
	tx.changed = true
}
