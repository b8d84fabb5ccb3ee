package engine

import (
	"github.com/mpreg/mpreg/internal/rpcerr"
	"github.com/mpreg/mpreg/internal/wire"
)

// The node that receives a chain runs it as a graph whose commands are all local. Only the response differs.

// chainResponse returns the response of a node that ran a chain, of whose commands the given number succeeded.
// failure is the error of the next one, or nil.
func (e *Execution) chainResponse(succeeded int, failure *rpcerr.Error) *wire.Response {
	progress := &wire.ChainProgress{Runs: make([]wire.ChainRun, succeeded)}
	for i := range progress.Runs {
		s := &e.timeline.commands[i]
		progress.Runs[i] = wire.ChainRun{Duration: s.end.Sub(s.start), ArgumentBytes: s.argBytes, ResultBytes: s.resultBytes}
	}
	if failure != nil {
		progress.Error = failure.WithHop(int(e.origin.Hops))
	}
	e.resultBuf[0] = wire.Result{Value: e.callerResult(succeeded - 1)}
	e.reply = wire.Response{U: e.request.U, Results: e.resultBuf[:], Chain: progress}
	return &e.reply
}

// checkChain rejects a request that is marked as a chain but is none.
func (e *Execution) checkChain() *rpcerr.Error {
	r := e.request
	valid := e.origin.Node != "" && len(r.Commands) > 1 && e.plan.Levels == len(r.Commands) && len(e.plan.Results) == 1 && !r.Stream
	for i := range r.Commands {
		valid = valid && e.plan.Steps[i].Level == i && r.Commands[i].Options == nil
	}
	if !valid {
		return rpcerr.New(rpcerr.InvalidRequest, rpcerr.ExecutedNo, "a chain must come from a node, and each of its commands must use the one before")
	}
	return nil
}

// Blame handles an error that replaces the response because that cannot be encoded. It counts the error, or
// attributes it to the command whose result the response of a chain carries. e may be nil.
func (e *Execution) Blame(err *rpcerr.Error) *rpcerr.Error {
	switch {
	case e == nil:
	case e.reply.Chain != nil:
		cmd := &e.request.Commands[len(e.reply.Chain.Runs)-1]
		return err.At(cmd.Name, cmd.Function, "")
	case !e.explained.Load():
		e.reportUnexplained(e.ctx, err.WithExecuted(rpcerr.ExecutedYes))
	}
	return err
}
