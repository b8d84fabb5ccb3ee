package health

import "time"

// The kinds of a [Symptom].
const (
	Refused  = "refused"
	Canceled = "canceled"
	Failing  = "failing"
	Slow     = "slow"
	Hung     = "hung"
	Down     = "down"
	Limit    = "limit"
	Changed  = "changed"
	Idle     = "idle"
	Security = "security"

	// These only explain other symptoms.
	Surge = "surge"
	Event = "event"
)

// Symptom mirrors mpreg.Symptom.
type Symptom struct {
	Kind     string    `json:"kind"`
	Subject  string    `json:"subject"`
	Function string    `json:"function,omitempty"`
	Locs     []string  `json:"locs,omitempty"`
	Critical bool      `json:"critical,omitempty"`
	Summary  string    `json:"summary"`
	Detail   string    `json:"detail,omitempty"`
	Cause    string    `json:"cause,omitempty"`
	Since    time.Time `json:"since,omitzero"`
}

const (
	// A latency is slow if it is SlowFactor times the usual one, and SlowMargin more. The factor is two buckets of a [Histogram].
	SlowFactor = 4
	SlowMargin = 50 * time.Millisecond

	// ApplicationErrorShare of its calls may end with errors that a healthy function returns.
	ApplicationErrorShare = 0.1

	// CriticalErrorShare of failing calls is an outage.
	CriticalErrorShare = 0.25

	// LongStream is the duration from which a stream is more than the parts of a result, or the snapshot of a subscription.
	LongStream = 20 * time.Second

	// IdleAfter is how long a function must have had no call to be idle.
	IdleAfter = time.Minute

	// A call may be hung if it has made no progress for hungAfter, and for HungFactor times as long as is usual.
	hungAfter  = 5 * time.Second
	HungFactor = 10
)

// IsSlow reports whether a latency is much higher than the usual one.
func IsSlow(latency, usual time.Duration) bool { return latency >= SlowFrom(usual) }

// SlowFrom returns the lowest latency that is slow.
func SlowFrom(usual time.Duration) time.Duration { return max(SlowFactor*usual, usual+SlowMargin) }

// IsHung reports whether a call that has made no progress for some time may be hung. usual is 0 if it is unknown.
func IsHung(stalled, usual time.Duration) bool { return stalled >= max(hungAfter, HungFactor*usual) }
