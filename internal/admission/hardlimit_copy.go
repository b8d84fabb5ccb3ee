package admission

import (
	"time"

	"github.com/mpreg/mpreg/internal/memlimit"
)

// While a value is encoded or decoded, it is in memory twice. This file calls that work a "copy", and keeps large copies from
// together exceeding the hard memory limit. A copy that does not fit beside the others waits for them.

// maxCopyWait limits how long a copy waits for others. Copies need only processor time, unless a marshal method blocks.
const maxCopyWait = 5 * time.Second

// BeginCopy reserves the memory to encode or decode v, or returns an error if the process has too little. It may have to wait
// for other copies or for a garbage collection, and calls beforeWait before each wait. Unless it fails, the caller must call
// EndCopy afterwards.
func (c *Controller) BeginCopy(v Value, beforeWait func()) error {
	if !c.LimitsValue(v.Size) {
		return nil
	}
	reading, err := c.checkRunning(v)
	if err == nil && !c.tryBeginCopy(v, reading) {
		beforeWait()
		reading, err = c.waitToBeginCopy(v)
	}
	// v is counted before it waits for the collection. Otherwise later checks would overlook all the values that wait here.
	if err == nil && reading.Collection != nil {
		beforeWait()
		<-reading.Collection
	}
	return err
}

// tryBeginCopy adds v to the copies in progress. It returns false instead if v has to wait for them.
//
// It assumes that none of them has allocated its buffer yet, because a reading of the memory cannot tell. While the collector
// is behind, the runtime suspends each goroutine that allocates. Hundreds of copies could then be admitted against the same
// free memory, and allocate together.
func (c *Controller) tryBeginCopy(v Value, reading memlimit.Reading) bool {
	cl := v.claim()
	cl.besideGarbage = true // apparent garbage may be finished copies that are not counted yet
	// If a collection is due, checkRunning has already included the other copies.
	mayWait := c.limitsBytes() && reading.Collection == nil
	for {
		cl.pending = c.hard.copying.Load()
		// Waiting costs memory too, because other functions build their values meanwhile. So negligible copies are ignored.
		if mayWait && cl.pending > reading.Negligible() && !c.fitsReading(cl, reading) {
			return false
		}
		if c.hard.copying.CompareAndSwap(cl.pending, cl.pending+v.Size) {
			return true
		}
	}
}

// waitToBeginCopy tries again whenever another copy ends. Rejecting v instead would fail calls that fit, because most copies
// in progress do have their buffers already. After maxCopyWait, v no longer has to fit beside the other copies.
func (c *Controller) waitToBeginCopy(v Value) (memlimit.Reading, error) {
	defer c.hard.wakeWaitingCopy() // the next one may fit too
	timeout := time.After(maxCopyWait)
	for {
		select {
		case <-c.hard.copyEnded:
		case <-timeout:
			reading, err := c.checkRunning(v)
			if err == nil {
				c.hard.copying.Add(v.Size)
			}
			return reading, err
		}
		if reading, err := c.checkRunning(v); err != nil || c.tryBeginCopy(v, reading) {
			return reading, err
		}
	}
}

// EndCopy releases the memory that BeginCopy has reserved for a value of size bytes.
func (c *Controller) EndCopy(size int64) {
	if c.LimitsValue(size) {
		c.hard.copying.Add(-size)
		c.hard.wakeWaitingCopy()
	}
}

// wakeWaitingCopy lets one copy that waits in waitToBeginCopy try again.
func (h *hardLimit) wakeWaitingCopy() {
	select {
	case h.copyEnded <- struct{}{}:
	default:
	}
}
