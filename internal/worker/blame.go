package worker

import (
	"github.com/mpreg/mpreg/internal/registry"
	"github.com/mpreg/mpreg/internal/rpcerr"
)

// A crash decides the errors of the calls that a worker has taken with it. An outermost call shares its count with the calls
// nested in it, as far as they run on this node, because its retry repeats them.
type crash struct {
	lost *rpcerr.Error // the error of an unrelated call

	calls     map[registry.Lineage]bool // on the worker
	suspects  map[registry.Lineage]bool // on the worker
	elsewhere map[registry.Lineage]bool // the suspects on other workers
}

// newCrash describes the crash of w. None of its calls may have been finished yet.
func (p *Pool) newCrash(w *Worker, calls map[string]pendingCall, lost *rpcerr.Error) *crash {
	c := &crash{lost: lost.WithCrashes(1), calls: make(map[registry.Lineage]bool)}
	for _, call := range calls {
		c.calls[p.registry.LineageOf(call.ctx)] = true
	}
	c.suspects, c.elsewhere = p.isolation.lineages(w)
	return c
}

// errorOf returns the error of a call on the worker.
func (c *crash) errorOf(call registry.Lineage) *rpcerr.Error {
	outermost := registry.Lineage{Tree: call.Tree}
	nested := registry.Lineage{Tree: call.Tree, Nested: true}
	switch {
	case !call.Nested && c.suspects[nested], call.Nested && c.elsewhere[outermost]:
		return rpcerr.FatalCallError()
	case call.Nested && c.calls[outermost]: // a retry could crash another worker before its cancellation arrives
		return rpcerr.New(rpcerr.Canceled, rpcerr.ExecutedMaybe, "the worker of this call and of its outermost caller has crashed")
	}
	return c.lost
}
