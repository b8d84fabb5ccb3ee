package engine

import (
	"context"
	"math"
	"sync"

	"github.com/mpreg/mpreg/internal/plan"
	"github.com/mpreg/mpreg/internal/rpcerr"
)

// inputs tracks the leased results that a local command uses.
type inputs struct {
	engine *Engine

	mu       sync.Mutex
	bytes    int64 // total size of the inputs
	releases []func()
	built    int64 // size of the arguments built from them
}

// prepareInputs loads the inputs of a command that is about to run locally. It acquires the function's
// semaphore first, so that queued commands hold no inputs. The caller must call done after the command.
// An error means that the command did not start.
func (eng *Engine) prepareInputs(ctx context.Context, call *callState) (done func(), err error) {
	call.scope.handOffRead()
	sem := call.fn.Semaphore
	if sem != nil {
		if err := call.acquireSlot(ctx, sem); err != nil {
			return nil, err
		}
	}
	in, err := eng.loadInputs(ctx, call)
	if err != nil {
		if sem != nil {
			sem.Release()
		}
		return nil, err
	}
	call.hasSlot = true
	return func() {
		in.release()
		if sem != nil {
			sem.Release()
		}
	}, nil
}

// loadInputs reads a command's leased inputs, local or remote, into its arguments. The caller must
// release them after the command. An error means that the command did not start.
func (eng *Engine) loadInputs(ctx context.Context, call *callState) (*inputs, error) {
	in := &inputs{engine: eng}
	parts, err := eng.fetchAll(ctx, call, in)
	if err == nil {
		err = in.splice(call, parts)
	}
	if err != nil {
		in.release()
		return nil, rpcerr.From(err).WithExecuted(rpcerr.ExecutedNo)
	}
	return in, nil
}

// add accounts for an input. It fails if the total exceeds the limit.
func (in *inputs) add(size int64) error {
	in.mu.Lock()
	defer in.mu.Unlock()
	in.bytes += size
	if limit := maxHeldFactor * in.engine.node.Config.MaxMessageBytes; in.bytes > limit {
		return heldLimitError("the command's inputs", limit)
	}
	return nil
}

// splice inserts parts of results into the arguments. An argument that is a whole result shares its
// memory.
func (in *inputs) splice(call *callState, parts []plan.Part) (err error) {
	size := int64(0)
	for i := range parts {
		if s := &call.splices[i]; s.End > 0 {
			size += int64(len(parts[i].Value.Bytes()))
		}
	}
	if size > 0 {
		if err := in.engine.admission.ReserveBytes(size); err != nil {
			return err
		}
		in.built = size
	}
	inv := &call.invocation
	inv.Args, inv.Kwargs, err = plan.Splice(inv.Command, inv.Args, inv.Kwargs, call.splices, parts,
		int(min(maxHeldFactor*in.engine.node.Config.MaxMessageBytes, math.MaxInt)), // no message has to carry them
		call.job.request.Attachments)
	return err
}

// release frees the inputs after the command has finished.
func (in *inputs) release() {
	for _, release := range in.releases {
		release()
	}
	in.engine.admission.AddBytes(nil, -in.built)
}
