package observe

import "sync/atomic"

// A Flag records that some counters have changed, so that a reader need not scan them to find out. The zero value is clear.
type Flag struct{ set atomic.Bool }

// Set must follow the change. It rarely writes, so calls on many processors do not contend for the flag.
func (f *Flag) Set() {
	if !f.set.Load() {
		f.set.Store(true)
	}
}

// Take reports whether the flag was set, and clears it. It must precede the reading of the counters.
func (f *Flag) Take() bool { return f.set.Swap(false) }
