package engine

import (
	"context"

	"github.com/mpreg/mpreg/internal/admission"
)

// TakesResults reports whether results of the request wait here until a client has read them. Requests
// that functions make belong to work that was begun.
func (j *Job) TakesResults() bool { return j.Origin.Quota != nil && !j.Origin.Within }

// Expect waits until the client has read so much that there is room for results of size bytes, in all,
// and counts them. An error says that ctx has ended.
func (j *Job) Expect(ctx context.Context, size int64) error {
	more := size - j.unread.Load()
	if more <= 0 || !j.TakesResults() {
		return nil
	}
	if j.tryExpect(size) {
		return nil
	}
	if j.Reader != nil {
		j.Reader.HandOffRead()
	}
	if err := j.Origin.Quota.ReserveUnread(ctx, more); err != nil {
		return err
	}
	j.unread.Add(more)
	return nil
}

// tryExpect is expect if there is room at once. Otherwise it returns false.
func (j *Job) tryExpect(size int64) bool {
	more := size - j.unread.Load()
	if more <= 0 {
		return true
	}
	if !j.Origin.Quota.TryReserveUnread(more) {
		return false
	}
	j.unread.Add(more)
	return true
}

// CountUnread replaces what was expected of the results of a request by what they are.
func (j *Job) CountUnread(size int64) {
	if j.TakesResults() && size != j.unread.Load() {
		j.Origin.Quota.AddUnread(size - j.unread.Swap(size))
	}
}

// BeginInner waits until a command may run here whose result only other commands need. While it runs,
// the result counts as if the client had to read it; then it is held under a lease. done has to be
// called then.
func (c *Call) BeginInner(ctx context.Context) (done func(), err error) {
	j, size := c.Job, c.Job.engine.sizes.Of(c.Command().Function)
	if size == 0 || !c.Inner || !j.TakesResults() {
		return func() {}, nil
	}
	if err := j.Origin.Quota.ReserveUnread(ctx, size); err != nil {
		return nil, err
	}
	return func() { j.Origin.Quota.AddUnread(-size) }, nil
}

// TakeTurn waits for the turn of a call among those of its function. What the results of the function
// need may have become known meanwhile. If the client has to read others first, the turn goes to the
// next call, so that no other client waits for this one.
func (c *Call) TakeTurn(ctx context.Context, t *admission.Semaphore) error {
	for {
		if err := t.Acquire(ctx, &c.Job.Self.Counters); err != nil {
			return err
		}
		if !c.Job.TakesResults() || len(c.Job.Request.Commands) > 1 {
			return nil
		}
		size := c.Job.engine.sizes.Of(c.Command().Function)
		if c.Job.tryExpect(size) {
			return nil
		}
		t.Release()
		if err := c.Job.Expect(ctx, size); err != nil {
			return err
		}
	}
}
