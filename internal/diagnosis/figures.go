package diagnosis

import (
	"time"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/internal/health"
)

// Figures sum up the calls of some registrations or shards. Rates are per second.
type Figures struct {
	// These are counted where the calls ran. Cancellations are not failures.
	Runs, Succeeded, Failures float64
	Running                   int
	Oldest                    time.Duration // of the running calls
	Took                      health.Histogram

	// These are counted by the nodes that the callers contacted, after all retries. Errors includes the others.
	Errors, Unroutable, Rejected, TimedOut, Partial float64

	seconds          float64          // that the rates cover, at most
	tookEver         health.Histogram // since the function was registered
	unsuccessfulEver int64            // how many of those calls failed, were canceled or finished too late
	notRunEver       int64            // calls that were unroutable or rejected
}

// figuresOf returns the figures of an entry whose counters have grown in the given time.
func figuresOf(now, grown *mpreg.Activity, seconds float64) Figures {
	f := Figures{Running: now.Running, Oldest: milliseconds(now.OldestMS), tookEver: now.Took, unsuccessfulEver: now.Failed + now.Late}
	f.notRunEver = now.Unroutable + now.Rejected
	if seconds <= 0 {
		return f
	}
	// A node reads its counters one by one, so a difference can be slightly negative.
	perSecond := func(n int64) float64 { return float64(max(n, 0)) / seconds }
	f.seconds = seconds
	f.Took = grown.Took
	f.Runs = perSecond(f.Took.Count())
	f.Succeeded = perSecond(f.Took.Count() - grown.Failed - grown.Late)
	f.Failures = perSecond(grown.Failed - grown.Canceled)
	f.Errors = perSecond(grown.Errors)
	f.Unroutable = perSecond(grown.Unroutable)
	f.Rejected = perSecond(grown.Rejected)
	f.TimedOut = perSecond(grown.TimedOut)
	f.Partial = perSecond(grown.Partial)
	return f
}

func milliseconds(ms float64) time.Duration { return time.Duration(ms * float64(time.Millisecond)) }

// Add adds other to f.
func (f *Figures) Add(other *Figures) {
	f.Runs += other.Runs
	f.Succeeded += other.Succeeded
	f.Failures += other.Failures
	f.Running += other.Running
	f.Oldest = max(f.Oldest, other.Oldest)
	f.Took = f.Took.Plus(other.Took)
	f.Errors += other.Errors
	f.Unroutable += other.Unroutable
	f.Rejected += other.Rejected
	f.TimedOut += other.TimedOut
	f.Partial += other.Partial
	f.seconds = max(f.seconds, other.seconds)
	f.tookEver = f.tookEver.Plus(other.tookEver)
	f.unsuccessfulEver += other.unsuccessfulEver
	f.notRunEver += other.notRunEver
}

// Calls returns the rate of calls as callers see them.
func (f *Figures) Calls() float64 { return f.Succeeded + f.Errors }

// EstimateErrors counts at least the failed runs as errors, for a sample that is not [Sample.Complete].
func (f *Figures) EstimateErrors() { f.Errors = max(f.Errors, f.Failures) }

// ownErrors returns the rate of errors that the function itself returned to callers.
func (f *Figures) ownErrors() float64 {
	const roundingError = 1e-6
	if rest := f.Errors - f.Unroutable - f.Rejected - f.TimedOut; rest > roundingError {
		return rest
	}
	return 0
}

// failedShare returns the share of the runs that failed.
func (f *Figures) failedShare() float64 { return share(f.Failures, f.Runs) }

// failsOften reports whether more calls fail than the errors of a healthy application explain.
func (f *Figures) failsOften() bool {
	failed, all := max(f.Failures, f.ownErrors())*f.seconds, max(f.Runs, f.Calls())*f.seconds
	allFail := failed > 1 && f.Succeeded == 0
	mostlyFailed := f.unsuccessful().Ratio() > 0.5
	return failed > ApplicationErrorShare*all+applicationErrorMargin || allFail || mostlyFailed
}

// runsFailOften is failsOften for one of many nodes or shards. It ignores the errors that a node has relayed to callers, and
// compares with the rest of all, because some fail all of their few calls by chance.
func (f *Figures) runsFailOften(all *Figures) bool {
	runs := *f
	runs.Errors = 0
	return runs.failsOften() && f.failsMoreThan(all.unsuccessful().Minus(f.unsuccessful()))
}

// failsMoreThan reports whether the current runs, or all so far, exceed a share of failures by more than chance.
func (f *Figures) failsMoreThan(usual health.Share) bool {
	return f.failedRuns().Exceeds(usual) || f.unsuccessful().Exceeds(usual)
}

func (f *Figures) failedRuns() health.Share {
	return health.Share{Part: f.Failures * f.seconds, Whole: f.Runs * f.seconds}
}

// unsuccessful returns the share of all runs so far that did not succeed.
func (f *Figures) unsuccessful() health.Share {
	return health.Share{Part: float64(f.unsuccessfulEver), Whole: float64(f.tookEver.Count())}
}

// usual returns the median of all calls, or 0 if most were unsuccessful: it may then be their timeout.
func (f *Figures) usual() time.Duration {
	if f.unsuccessful().Ratio() > 0.5 {
		return 0
	}
	return f.tookEver.Median()
}

// share returns part as a fraction of whole, between 0 and 1.
func share(part, whole float64) float64 { return health.Share{Part: part, Whole: whole}.Ratio() }

// An Entry is what a node reports of one registration, or of one of its shards.
type Entry struct {
	Function string
	Locs     []string
	Figures  Figures
	Loss     Loss
	Callers  []string
	Idle     bool
	Shards   []Entry
}

// Entries returns the node's activity with its rates.
func (n *Node) Entries() []Entry { return entries(n.Activity, n.Increase, n.Seconds) }

func entries(activity, increase []mpreg.Activity, seconds float64) []Entry {
	increases := indexActivity(increase)
	list := make([]Entry, len(activity))
	for i := range activity {
		a := &activity[i]
		grown := increases.counterpart(a)
		list[i] = Entry{
			Function: a.Name, Locs: a.Locs, Figures: figuresOf(a, grown, seconds), Callers: a.Callers, Idle: a.Idle,
			Loss:   Loss{Cause: a.Lost, Node: a.LostNode, Age: milliseconds(a.LostMS)},
			Shards: entries(a.Shards, grown.Shards, seconds),
		}
	}
	return list
}

// A Loss says how a shard lost its last provider; see [mpreg.Activity.Lost]. It is zero if there is a provider.
type Loss struct {
	Cause string
	Node  string // a name
	Age   time.Duration
}

// The causes of a [Loss] that the rules tell apart.
const (
	died         = "died"
	disconnected = "disconnected"
	unregistered = "unregistered"
)

// Merge returns the more recent of two nodes' reports. Only a worker's own node knows that it disconnected; the
// others see its functions unregistered.
func (l Loss) Merge(other Loss) Loss {
	newer, older := l, other
	if l.Cause == "" || other.Cause != "" && other.Age < l.Age {
		newer, older = other, l
	}
	if newer.Node == older.Node && newer.Cause == unregistered && older.Cause == disconnected {
		return older
	}
	return newer
}
