package conformance_test

import (
	"context"
	"strconv"
	"sync"
	"sync/atomic"

	"github.com/mpreg/mpreg"
)

// A probe lets a scenario observe and control the runs of a function. The scenario passes its key
// as an argument.
type probe struct {
	key      string
	runs     atomic.Int64
	started  chan run // holds more runs than any scenario makes
	yielded  atomic.Int64
	released context.Context
	release  context.CancelFunc

	consumed   atomic.Int64 // items of input streams
	inputEnded chan error   // like started; nil is a clean end

	// Settings for the Go version of "flood".
	floodItemBytes int
	resumeFlood    <-chan struct{} // if not nil, the second item waits until this is closed
}

// A run is one execution of a function.
type run struct {
	ctx   context.Context
	host  host
	value mpreg.Value // the argument of "record"
}

func (p *probe) report(r run) {
	p.runs.Add(1)
	p.started <- r
}

// probes are the probes of a cluster.
type probes struct {
	lastKey atomic.Int64
	byKey   sync.Map
}

// add returns a new probe, which is released when ctx is done at the latest.
func (ps *probes) add(ctx context.Context) *probe {
	p := &probe{key: "probe-" + strconv.FormatInt(ps.lastKey.Add(1), 10), started: make(chan run, 64)}
	p.inputEnded = make(chan error, cap(p.started))
	p.floodItemBytes = itemBytes
	p.released, p.release = context.WithCancel(ctx)
	ps.byKey.Store(p.key, p)
	return p
}

func (ps *probes) get(key string) *probe {
	p, _ := ps.byKey.Load(key)
	return p.(*probe)
}
