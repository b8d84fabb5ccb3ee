package invoke

import (
	"github.com/mpreg/mpreg/internal/engine/job"
	"github.com/mpreg/mpreg/internal/gofunc"
	"github.com/mpreg/mpreg/internal/rpcerr"
)

var _ gofunc.BudgetedCaller = (*typedCall)(nil)

// ArrayBudget implements gofunc.BudgetedCaller.
func (c *typedCall) ArrayBudget() gofunc.ArrayBudget { return arrayBudget{c.runner.env} }

// An arrayBudget charges the arrays in a function's arguments to the node's limit on bytes in flight. The request has
// been charged only its encoded size, but an array that is decoded into a parameter of type any takes many times more.
type arrayBudget struct{ env *job.Env }

// ReserveArrays implements gofunc.ArrayBudget. held is the number of bytes that the call has already reserved. A call
// that exceeds the node's limit by itself can never succeed, so it gets a different error than a call on a busy node.
func (b arrayBudget) ReserveArrays(size, held int64) error {
	if limit := b.env.Node.Config.MaxInFlightBytes; size > limit-held {
		return rpcerr.LimitError("array_bytes", limit, rpcerr.ExecutedNo,
			"the arrays in the arguments would take more than %d bytes as untyped lists; "+
				"send smaller ones, or give the function a parameter such as []float32 or mpreg.Value", limit)
	}
	return b.env.Admission.ReserveBytes(size)
}

// ReleaseArrays implements gofunc.ArrayBudget.
func (b arrayBudget) ReleaseArrays(size int64) { b.env.Admission.AddBytes(nil, -size) }
