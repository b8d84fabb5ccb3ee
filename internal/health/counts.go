package health

// Counts are the outcomes of a function's calls during some time. The type mirrors mpreg.RecentActivity.
type Counts struct {
	Seconds float64 `json:"seconds"`

	Took     []int64 `json:"took,omitempty"`
	Failed   int64   `json:"failed,omitempty"`
	Canceled int64   `json:"canceled,omitempty"`

	Errors     int64 `json:"errors,omitempty"`
	Faults     int64 `json:"faults,omitempty"`
	Unroutable int64 `json:"unroutable,omitempty"`
	Rejected   int64 `json:"rejected,omitempty"`
	TimedOut   int64 `json:"timed_out,omitempty"`
	Partial    int64 `json:"partial,omitempty"`

	// Severity is the level that Errors have reached on the node, with hysteresis.
	Severity int `json:"severity,omitempty"`
}

// The values of [Counts.Severity] besides 0.
const (
	WarningSeverity  = 1
	CriticalSeverity = 2
)

// Runs returns the number of calls that have run.
func (c *Counts) Runs() int64 { return Histogram(c.Took).Count() }

// FailedRuns returns the share of the runs that have failed.
func (c *Counts) FailedRuns() Share { return ShareOf(c.Failed, c.Runs()) }

// Add adds the calls of other to c. It leaves Seconds unchanged.
func (c *Counts) Add(other *Counts) {
	c.Took = Histogram(c.Took).Plus(other.Took)
	c.Failed += other.Failed
	c.Canceled += other.Canceled
	c.Errors += other.Errors
	c.Faults += other.Faults
	c.Unroutable += other.Unroutable
	c.Rejected += other.Rejected
	c.TimedOut += other.TimedOut
	c.Partial += other.Partial
	c.Severity = max(c.Severity, other.Severity)
}
