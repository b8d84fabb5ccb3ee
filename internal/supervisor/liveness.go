package supervisor

import (
	"errors"
	"fmt"
	"math"
	"slices"
	"time"
)

// A worker that holds Python's global interpreter lock answers no pings, whether it is computing or
// deadlocked. Two signs tell them apart: its process group uses the CPU, and a caller still waits for
// one of its calls. With both, a worker is busy. With neither, it is hung. With one, it may be blocked
// on I/O or finishing an abandoned call, so it gets more time.

const (
	checksPerLimit = 5 // how often a worker is checked within its limit of silence
	graceFactor    = 6 // a worker with only one sign of life gets this multiple of the limit
	minCPUPercent  = 5 // of one core; threads that poll for a lock use less
	minCheckPeriod = 10 * time.Millisecond
)

// timing is derived from the node's ping settings.
type timing struct{ pingInterval, pingTimeout time.Duration }

// enabled reports whether pings are sent and can time out. A setting of years means that they cannot,
// and its multiples would overflow.
func (t timing) enabled() bool {
	return min(t.pingInterval, t.pingTimeout) > 0 && max(t.pingInterval, t.pingTimeout) < math.MaxInt64/(4*graceFactor)
}

// limit is how long a responsive worker may be silent.
func (t timing) limit() time.Duration { return t.pingInterval + t.pingTimeout }

// period is the time between checks.
func (t timing) period() time.Duration { return max(t.limit()/checksPerLimit, minCheckPeriod) }

// cpuMeter returns the CPU time of a process group, and whether it can be measured.
type cpuMeter func() (time.Duration, bool)

// silence follows a worker from when it was last heard. It counts checks instead of reading a clock,
// so that a node that was suspended does not blame its workers. The zero value is a new silence.
type silence struct {
	length time.Duration

	cpu      time.Duration // at the previous check
	measured bool          // cpu is valid
	idle     time.Duration // how long the process has been measured to be idle
	workedAt time.Duration // length when it last used the CPU

	overdue  bool          // length has reached the limit
	calls    []string      // pending at that time; later calls must not keep a hung worker alive
	wantedAt time.Duration // length when a caller last waited for one of them
}

var errHung = errors.New("worker process is hung")

// extend adds one period to the silence of a connected worker, and returns an error if it is hung.
func (s *silence) extend(t timing, meter cpuMeter, pendingCalls func() []string) error {
	s.measure(t, meter)
	if s.length < t.limit() {
		return nil
	}
	pending := pendingCalls()
	if !s.overdue {
		s.overdue, s.calls = true, pending
	}
	wanted := slices.ContainsFunc(s.calls, func(id string) bool { return slices.Contains(pending, id) })
	if wanted {
		s.wantedAt = s.length
	}
	switch grace := graceFactor * t.limit(); {
	case !wanted && s.idle >= t.pingTimeout, s.length-s.workedAt >= grace:
		return fmt.Errorf("%w: no reply to pings for %v, and it is not using the CPU", errHung, s.length)
	case s.length-s.wantedAt >= grace:
		return fmt.Errorf("%w: no reply to pings for %v, and no caller is waiting for it", errHung, s.length)
	}
	return nil
}

// extendDisconnected is like extend for a process that has no connection. It may be loading again.
func (s *silence) extendDisconnected(t timing, meter cpuMeter) error {
	if s.measure(t, meter); s.length-s.workedAt >= graceFactor*t.limit() {
		return fmt.Errorf("%w: disconnected for %v, and it is not using the CPU", errHung, s.length)
	}
	return nil
}

// measure adds one period and updates what is known about the CPU. A process that cannot be measured
// counts as working.
func (s *silence) measure(t timing, meter cpuMeter) {
	if s.length += t.period(); s.length < t.pingInterval {
		return // it has not been pinged yet, and measuring is expensive
	}
	cpu, ok := meter()
	switch {
	case ok && !s.measured:
	case ok && cpu-s.cpu < t.period()/100*minCPUPercent:
		s.idle += t.period()
	default:
		s.idle, s.workedAt = 0, s.length
	}
	s.cpu, s.measured = cpu, ok
}
