package admission

import (
	"time"

	"github.com/mpreg/mpreg/internal/memlimit"
)

// This file applies the rule of hardlimit.go to encoding and decoding, which double the memory of a value.

// maxCopyWait limits how long a copy waits for others. Copies need only processor time, unless a marshal method blocks.
const maxCopyWait = 5 * time.Second

// BeginCopy is like CheckValue for a value that will be encoded or decoded. If garbage or other copies are in the way,
// BeginCopy calls beforeWait and waits for them. Unless it fails, the caller must call EndCopy afterwards.
func (c *Controller) BeginCopy(v Value, beforeWait func()) error {
	if !c.LimitsValue(v.Size) {
		return nil
	}
	r, err := c.checkRunning(v)
	if err == nil && !c.tryCopy(v, r) {
		beforeWait()
		r, err = c.awaitCopy(v)
	}
	if err == nil && r.Collection != nil { // v counts already, or the values that wait would pile up unseen
		beforeWait()
		<-r.Collection
	}
	return err
}

// tryCopy counts v as a copy in progress, unless it would not fit if all the others had yet to allocate their buffers.
//
// A reading cannot tell whether they have. While the collector is behind, the runtime suspends each goroutine that allocates,
// so hundreds of copies could pass on the same free memory and then allocate together.
func (c *Controller) tryCopy(v Value, r memlimit.Reading) bool {
	cl := v.claim()
	cl.besideGarbage = true // what looks like garbage may be finished copies that have yet to be charged
	// Before a collection, checkRunning has left room for the others already.
	mayWait := c.limitsBytes() && r.Collection == nil
	for {
		cl.pending = c.hard.copying.Load()
		// A waiting call lets other functions build their values, so it does not wait for a negligible amount.
		if mayWait && cl.pending > r.Negligible() && !c.fitsReading(cl, r) {
			return false
		}
		if c.hard.copying.CompareAndSwap(cl.pending, cl.pending+v.Size) {
			return true
		}
	}
}

// awaitCopy repeats checkRunning and tryCopy whenever another copy has ended. Rejecting v instead would fail calls that
// fit, because most copies in progress have their buffers already.
func (c *Controller) awaitCopy(v Value) (memlimit.Reading, error) {
	defer c.hard.wakeCopy() // the next one may fit too
	timeout := time.After(maxCopyWait)
	for {
		select {
		case <-c.hard.copyEnded:
		case <-timeout:
			r, err := c.checkRunning(v)
			if err == nil {
				c.hard.copying.Add(v.Size)
			}
			return r, err
		}
		if r, err := c.checkRunning(v); err != nil || c.tryCopy(v, r) {
			return r, err
		}
	}
}

// EndCopy undoes BeginCopy.
func (c *Controller) EndCopy(size int64) {
	if c.LimitsValue(size) {
		c.hard.copying.Add(-size)
		c.hard.wakeCopy()
	}
}

// wakeCopy lets one copy that waits in awaitCopy try again.
func (h *hardLimit) wakeCopy() {
	select {
	case h.copyEnded <- struct{}{}:
	default:
	}
}
