package invoke

import (
	"context"

	"github.com/mpreg/mpreg/codec"
	"github.com/mpreg/mpreg/internal/admission"
)

// runIntermediate runs a command whose result only other commands need, within the client's budget. It is reserved
// only here, because on another node the result would stay there.
func (c *Call) runIntermediate(ctx context.Context) (v codec.Value, err error) {
	budget, function := &c.job.Budget, c.cmd.Function
	reservation, ok := budget.TryReserve(function)
	if !ok {
		c.scope.HandOff()
		reservation, err = budget.Reserve(ctx, function)
		if err != nil {
			return codec.Value{}, err
		}
	}
	defer func() { reservation.Finish(int64(len(v.Bytes()))) }()
	v, err = c.runOffer(ctx)
	if err == nil {
		budget.Record(function, v)
	}
	return v, err
}

// acquireSlot acquires the function's semaphore. During the wait, a single command's reservation may
// expire, or its function may turn out to need one. If the client must first read other results, the
// slot is released meanwhile, so that other clients do not wait for this one.
func (c *Call) acquireSlot(ctx context.Context, sem *admission.Semaphore) error {
	for {
		if err := sem.Acquire(ctx, c.job.CallerKey(), &c.job.Node.Counters); err != nil {
			return err
		}
		if c.job.Budget.TryHold() {
			return nil
		}
		sem.Release()
		c.scope.HandOff()
		if err := c.job.Budget.Hold(ctx); err != nil {
			return err
		}
	}
}
