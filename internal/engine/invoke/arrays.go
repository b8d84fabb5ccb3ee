package invoke

import (
	"github.com/mpreg/mpreg/internal/engine/job"
	"github.com/mpreg/mpreg/internal/gofunc"
	"github.com/mpreg/mpreg/internal/rpcerr"
)

var _ gofunc.BudgetedCaller = (*typedCall)(nil)

// ArrayBudget implements gofunc.BudgetedCaller.
func (c *typedCall) ArrayBudget() gofunc.ArrayBudget { return arrayBudget{c.runner.env} }

// arrayBudget charges the arrays that functions decode to the node.
type arrayBudget struct{ env *job.Env }

// ReserveArrays implements gofunc.ArrayBudget.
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
