package chaos_test

import (
	"slices"
	"time"

	"github.com/mpreg/mpreg"
)

// A failure is one way in which a probe fell short.
type failure struct {
	*probe
	cause *mpreg.Error // nil if the probe was late or its result wrong
	node  int          // the node of a CallAll whose reply failed or is missing; otherwise anyNode
	late  bool         // it succeeded after its bound
	text  string
}

// An excuse is a failure that the cluster cannot avoid.
type excuse struct {
	name    string
	reason  string
	applies func(*oracle, failure) bool
}

// excuses are all the failures that TestAvailability accepts. The package comment lists them too.
var excuses = []excuse{
	{
		name:   "provider out of service",
		reason: "CallAll needs a reply from one particular node, which was stopping, starting or down, or had withdrawn the function",
		applies: func(o *oracle, f failure) bool {
			return f.node != anyNode && o.timeline.unreliable(f.node, f.graph.commands[0].function, f.at, f.end())
		},
	},
	{
		name:   "interrupted stream",
		reason: "a stream lost its provider or its path after its reader had begun, so a retry would repeat or lack items",
		applies: func(o *oracle, f failure) bool {
			last := f.graph.commands[len(f.graph.commands)-1]
			begun := f.items > 0 || f.graph.streamsInput() && len(o.ledger.starts(last.work.Key)) > 0
			interrupted := begun && f.cause != nil && f.cause.Code == mpreg.Unavailable
			return interrupted && o.class.abrupt() && o.timeline.eventful(f.at, f.end())
		},
	},
	{
		name:   "stalled stream",
		reason: "a stream that had begun cannot move, so it waits for a freeze or cut that ends before the keepalive timeout",
		applies: func(o *oracle, f failure) bool {
			streams := f.graph.shape == streamShape || f.graph.streamsInput()
			last := f.graph.commands[len(f.graph.commands)-1]
			if !f.late || !streams || len(o.ledger.starts(last.work.Key)) != 1 {
				return false
			}
			healthy := o.healthyTime(f.graph)
			stalled := o.timeline.eventful(f.at, f.at+healthy) && o.timeline.eventful(f.end()-healthy, f.end())
			return stalled && (o.class == oneFreeze || o.class.cuts())
		},
	},
	{
		name:   "isolated retry",
		reason: "the calls of a crashed worker are retried one at a time on each worker, so that a fatal one takes no others with it",
		applies: func(o *oracle, f failure) bool {
			if !f.late || o.class != workerKill || !o.retried(f.probe) {
				return false
			}
			bound := o.bound(f.probe, o.timeline, o.competitors(f.probe))
			return f.took <= bound+o.isolationWait(f.probe)
		},
	},
	{
		name:   "HTTP request to a stopping node",
		reason: "without LameDuck, a request that is in transit when its node stops is not executed; it must succeed on another node",
		applies: func(o *oracle, f failure) bool {
			rejected := f.transport == byHTTP && f.cause != nil && f.cause.Executed == mpreg.ExecutedNo
			return rejected && o.timeline.stopped(f.nodes[0], f.at, f.at+o.trips(connectTrips))
		},
	},
	{
		name:   "CallAll on a stopping node",
		reason: "each call of a CallAll is a request of its own, which Server.Client cannot make once its node drains",
		applies: func(o *oracle, f failure) bool {
			rejected := f.transport == inProcess && f.cause != nil && f.cause.Executed == mpreg.ExecutedNo
			return rejected && f.node != anyNode && o.timeline.stopped(f.nodes[0], f.at, f.end())
		},
	},
	{
		name:   "overload",
		reason: "other requests filled the slots and the queue of a function with a concurrency limit",
		applies: func(o *oracle, f failure) bool {
			if f.cause == nil || f.cause.Details["limit"] != "max_concurrent" {
				return false
			}
			calls := 0
			for _, other := range o.competitors(f.probe) {
				calls += o.limitedCalls(other.graph)
			}
			return calls >= limitedCapacity
		},
	},
	{
		name:   "hung provider",
		reason: "only timeouts show that a function hangs on a node, and only further calls show whether it has recovered",
		applies: func(o *oracle, f failure) bool {
			timedOut := f.cause != nil && f.cause.Code == mpreg.DeadlineExceeded
			return timedOut && o.class == oneHang && o.mayHaveHung(f.probe)
		},
	},
}

// retried reports whether a command of p started more often than it has calls.
func (o *oracle) retried(p *probe) bool {
	for i, c := range p.graph.commands {
		if len(o.ledger.starts(c.work.Key)) > p.graph.width(i) {
			return true
		}
	}
	return false
}

// isolationWait returns how long the retry of p may have waited for those of other probes.
func (o *oracle) isolationWait(p *probe) (wait time.Duration) {
	for _, other := range o.probes {
		if other != p && o.retried(other) {
			wait += o.healthyTime(other.graph)
		}
	}
	return min(wait, o.deadline(p.call)/2)
}

// streamsInput reports whether the last command of a request reads its input as a stream, rather than
// from a list that a retry can send again.
func (g *graph) streamsInput() bool { return g.shape == uploadShape || g.shape == longMergeShape }

// limitedCapacity is how many calls of a limited function a node runs and queues.
const limitedCapacity = 4

// What routing needs to detect a hang and its end, according to the manual.
const (
	failuresToAvoid = 12               // consecutive bad calls until a provider is ejected, if its rival has had no call
	probeInterval   = 15 * time.Second // it then gets a probe this often, and a few more at first
	earlyProbes     = 2
)

// mayHaveHung reports whether p is among the few probes that the hanging function may cost.
func (o *oracle) mayHaveHung(p *probe) bool {
	allowed := failuresToAvoid + hangOverlap + earlyProbes + int(p.at/probeInterval)
	for _, earlier := range o.probes[:slices.Index(o.probes, p)] {
		if earlier.err != nil && o.hanging.hang.blocked(earlier.id) {
			allowed--
		}
	}
	return allowed > 0 && o.hanging.hang.blocked(p.id)
}
