package engine

import (
	"context"

	"github.com/mpreg/mpreg/internal/admission"
)

// chargesQuota reports whether the request's unread results count against a client's quota. Nested
// requests are exempt, because they belong to work already admitted.
func (j *job) chargesQuota() bool { return j.origin.Quota != nil && !j.origin.nested }

// reserveUnread raises the request's reservation for unread results to size bytes, waiting for the
// client to read if necessary. It fails only when ctx is done.
func (j *job) reserveUnread(ctx context.Context, size int64) error {
	more := size - j.unread.Load()
	if more <= 0 || !j.chargesQuota() {
		return nil
	}
	if j.tryReserveUnread(size) {
		return nil
	}
	if j.reader != nil {
		j.reader.HandOffRead()
	}
	if err := j.origin.Quota.ReserveUnread(ctx, more); err != nil {
		return err
	}
	j.unread.Add(more)
	return nil
}

// tryReserveUnread is like reserveUnread, but reports false instead of waiting.
func (j *job) tryReserveUnread(size int64) bool {
	more := size - j.unread.Load()
	if more <= 0 {
		return true
	}
	if !j.origin.Quota.TryReserveUnread(more) {
		return false
	}
	j.unread.Add(more)
	return true
}

// setUnread replaces the reservation with the actual size of the results.
func (j *job) setUnread(size int64) {
	if j.chargesQuota() && size != j.unread.Load() {
		j.origin.Quota.AddUnread(size - j.unread.Swap(size))
	}
}

// reserveIntermediate waits for quota for a result that only other commands need. The result counts as
// unread while the command runs, and is leased afterward. The caller must then call done.
func (c *callState) reserveIntermediate(ctx context.Context) (done func(), err error) {
	j, size := c.job, c.job.engine.sizes.estimate(c.command().Function)
	if size == 0 || !j.chargesQuota() {
		return func() {}, nil
	}
	if err := j.origin.Quota.ReserveUnread(ctx, size); err != nil {
		return nil, err
	}
	return func() { j.origin.Quota.AddUnread(-size) }, nil
}

// acquireSlot acquires the function's semaphore. The expected result size may have grown during the
// wait. If the client must first read other results, the slot is released meanwhile, so that other
// clients do not wait for this one.
func (c *callState) acquireSlot(ctx context.Context, sem *admission.Semaphore) error {
	for {
		if err := sem.Acquire(ctx, &c.job.node.Counters); err != nil {
			return err
		}
		if !c.job.chargesQuota() || len(c.job.request.Commands) > 1 {
			return nil
		}
		size := c.job.engine.sizes.estimate(c.command().Function)
		if c.job.tryReserveUnread(size) {
			return nil
		}
		sem.Release()
		if err := c.job.reserveUnread(ctx, size); err != nil {
			return err
		}
	}
}
