package supervisor

import (
	"context"
	"errors"
	"fmt"
	"sync"
)

// A rollout is the replacement of the processes of one command. Its context ends with the first failure. That includes a
// crash of a new process after it has taken over, because some faults show only when it gets calls.
type rollout struct {
	ctx      context.Context
	fail     context.CancelCauseFunc
	watchers sync.WaitGroup
	err      error // of the replacement that failed
}

// crashError is the cause of a rollout's end.
type crashError struct{ child *child }

func (e crashError) Error() string {
	return fmt.Sprintf("%s crashed after it had taken over: %v", describe(e.child), e.child.exit.err)
}

func newRollout(ctx context.Context) *rollout {
	r := new(rollout)
	r.ctx, r.fail = context.WithCancelCause(ctx)
	return r
}

// watch fails the rollout if c, which has taken over, crashes.
func (r *rollout) watch(c *child) {
	r.watchers.Go(func() {
		select {
		case <-c.done:
			if c.exit.err != nil {
				r.fail(crashError{c})
			}
		case <-r.ctx.Done():
		}
	})
}

// end returns the first failure, or nil.
func (r *rollout) end() error {
	r.fail(nil)
	r.watchers.Wait()
	if crash, ok := errors.AsType[crashError](context.Cause(r.ctx)); ok {
		return crash
	}
	return r.err
}
