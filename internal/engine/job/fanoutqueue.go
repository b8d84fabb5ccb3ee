package job

import (
	"container/list"
	"context"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/mpreg/mpreg/internal/admission"
	"github.com/mpreg/mpreg/internal/rpcerr"
	"github.com/mpreg/mpreg/internal/wire"
)

// FanOutQueues hold back the calls of a node's fan-outs while their function is at its concurrency limit. If
// overlapping fan-outs competed freely, each would get a few slots in the function's own queue, and all would miss
// their deadlines. These queues instead serve roughly one fan-out after the other.
//
// A function has a queue from its first rejection until no call waits. A turn is the permission for one waiting call to
// be sent, and a fan-out has begun once the function has accepted one of its calls. Turns have two sources:
//
//   - Each call that ends gives a turn to a waiting call; see Done.
//   - A timer gives extra turns, to find capacity that other requests have freed; see probe.
//
// The rank method decides which fan-out gets a turn. The limits on requests in flight bound a queue's length.
//
// The zero value is ready to use. It is safe for concurrent use.
type FanOutQueues struct {
	// count mirrors len(queues), so that Any needs no lock.
	count atomic.Int32

	mu     sync.Mutex
	queues map[queueKey]*fanOutQueue
}

// A queueKey identifies a queue. Calls with different locs, or for different nodes, wait separately.
type queueKey struct{ function, locs, node string }

func queueKeyOf(j *Job, cmd *wire.Command) queueKey {
	return queueKey{cmd.Function, strings.Join(cmd.Locs, "\x00"), j.Request.Node}
}

const (
	// The delay between two probes stays within these bounds.
	minProbeDelay = 10 * time.Millisecond
	maxProbeDelay = 250 * time.Millisecond

	// usageHalfLife is the number of a queue's turns after which each caller's usage is halved.
	usageHalfLife = 256
	// longFanOutTurns is the number of turns after which a fan-out loses the priority for having begun.
	longFanOutTurns = 64
	// maxBacklog is the maximum number of waiting calls that count toward a fan-out's rank.
	maxBacklog = 32
	// turnsPerCredit is the number of turns that a fan-out must wait to be ranked as one call smaller.
	turnsPerCredit = 4
	// candidatesPerEnd is the number of fan-outs at each end of a queue that compete for a turn.
	candidatesPerEnd = 32
)

// A fanOutQueue holds the fan-outs that wait for one function.
type fanOutQueue struct {
	key queueKey
	// fanOuts starts with the fan-outs that got a turn, most recent first. The others follow in arrival order.
	fanOuts []*fanOut
	byJob   map[*Job]*fanOut
	// usage counts the recent turns of each caller, with exponential decay.
	usage map[admission.CallerKey]int
	// turns counts all turns that the queue has given.
	turns int

	// timer triggers the next probe.
	timer *time.Timer
	// delay is the current time between probes.
	delay time.Duration
	// probes is the number of turns in the latest probe, and initially 1.
	probes int
	// rejected reports whether the function has rejected a call since the last probe.
	rejected bool
}

// A fanOut is a request that has calls in a queue.
type fanOut struct {
	job     *Job
	caller  admission.CallerKey
	arrived time.Time
	// deadline is zero if the fan-out has no deadline.
	deadline time.Time
	// calls holds a chan struct{} for each waiting call, oldest first. Closing the channel gives the call its turn.
	calls list.List

	// creditFrom is the value of fanOutQueue.turns from which the fan-out earns credit for waiting; see rank.
	creditFrom int
}

// Any reports whether any function has a queue.
func (qs *FanOutQueues) Any() bool { return qs.count.Load() > 0 }

// Has reports whether there is a queue for cmd's function and locs, and the node that j names, if any.
func (qs *FanOutQueues) Has(j *Job, cmd *wire.Command) bool {
	qs.mu.Lock()
	defer qs.mu.Unlock()
	return qs.queues[queueKeyOf(j, cmd)] != nil
}

// Wait blocks until j's call of cmd gets a turn. It fails if ctx is done, or shortly before the deadline if the fan-out
// has not begun. rejected reports whether the function has just rejected the call. Unless Wait returns an error, the
// caller must call Done when the call has ended, or Wait again if the call is rejected.
func (qs *FanOutQueues) Wait(ctx context.Context, j *Job, cmd *wire.Command, rejected bool) *rpcerr.Error {
	qs.mu.Lock()
	q := qs.open(queueKeyOf(j, cmd))
	if rejected {
		q.rejected = true
		// A turn that ended in a rejection does not count as progress.
		j.turns.Store(max(j.turns.Load()-1, 0))
	}
	f := q.join(ctx, j)
	turn := make(chan struct{})
	entry := f.calls.PushBack(turn)
	qs.mu.Unlock()

	err := f.await(ctx, turn)
	if err == nil {
		return nil
	}
	qs.mu.Lock()
	defer qs.mu.Unlock()
	select {
	case <-turn:
		// The turn came just as the wait failed. The call must take it, so that Done passes it on.
		return nil
	default:
		q.remove(f, entry)
		qs.closeIfEmpty(q)
		return err
	}
}

// Done passes on the turn of j's call of cmd, which has ended.
func (qs *FanOutQueues) Done(j *Job, cmd *wire.Command) {
	qs.mu.Lock()
	defer qs.mu.Unlock()
	// The call may have been sent before the queue existed, without a turn. Its fan-out has begun all the same.
	j.turns.CompareAndSwap(0, 1)
	if q := qs.queues[queueKeyOf(j, cmd)]; q != nil {
		q.advance(1)
		qs.closeIfEmpty(q)
	}
}

// open returns a function's queue, which may be new. The caller holds mu.
func (qs *FanOutQueues) open(key queueKey) *fanOutQueue {
	if q := qs.queues[key]; q != nil {
		return q
	}
	q := &fanOutQueue{key: key, byJob: map[*Job]*fanOut{}, usage: map[admission.CallerKey]int{}, delay: minProbeDelay, probes: 1}
	q.timer = time.AfterFunc(q.delay, func() {
		qs.mu.Lock()
		defer qs.mu.Unlock()
		if qs.queues[key] == q {
			q.probe()
			qs.closeIfEmpty(q)
		}
	})
	if qs.queues == nil {
		qs.queues = make(map[queueKey]*fanOutQueue)
	}
	qs.queues[key] = q
	qs.count.Add(1)
	return q
}

// closeIfEmpty removes an open queue in which no call waits. The caller holds mu.
func (qs *FanOutQueues) closeIfEmpty(q *fanOutQueue) {
	if len(q.fanOuts) == 0 {
		q.timer.Stop()
		delete(qs.queues, q.key)
		qs.count.Add(-1)
	}
}

// join returns j's entry in the queue, which may be new.
func (q *fanOutQueue) join(ctx context.Context, j *Job) *fanOut {
	f := q.byJob[j]
	if f == nil {
		f = &fanOut{job: j, caller: j.CallerKey(), arrived: time.Now(), creditFrom: q.turns}
		f.deadline, _ = ctx.Deadline()
		q.byJob[j] = f
		q.fanOuts = append(q.fanOuts, f)
	}
	return f
}

// remove takes one of f's calls out of the queue, and returns its channel.
func (q *fanOutQueue) remove(f *fanOut, entry *list.Element) chan struct{} {
	turn, _ := f.calls.Remove(entry).(chan struct{})
	if f.calls.Len() == 0 {
		i := slices.Index(q.fanOuts, f)
		q.fanOuts = slices.Delete(q.fanOuts, i, i+1)
		delete(q.byJob, f.job)
	}
	return turn
}

// probe gives turns although no call has ended, to test for free capacity. While the function accepts all calls, each
// probe gives twice as many turns and halves the delay. After a rejection, a probe gives one turn and doubles the
// delay.
func (q *fanOutQueue) probe() {
	if q.rejected {
		q.probes = 1
		q.delay = min(2*q.delay, maxProbeDelay)
	} else {
		q.probes = min(2*q.probes, wire.MaxElements)
		q.delay = max(q.delay/2, minProbeDelay)
	}
	q.rejected = false
	q.advance(q.probes)
	q.timer.Reset(q.delay)
}

// advance gives up to n calls their turn.
func (q *fanOutQueue) advance(n int) {
	now := time.Now()
	for ; n > 0 && len(q.fanOuts) > 0; n-- {
		i := q.next(now)
		f := q.fanOuts[i]
		// Move f to the front, where it remains a candidate for the next turn.
		copy(q.fanOuts[1:], q.fanOuts[:i])
		q.fanOuts[0] = f
		q.charge(f)
		close(q.remove(f, f.calls.Front()))
	}
}

// next returns the index of the fan-out with the lowest rank. The earlier fan-out wins a tie. To bound the cost of a
// turn, next skips the middle of a long queue.
func (q *fanOutQueue) next(now time.Time) int {
	best := 0
	lowest := q.rank(q.fanOuts[0], now)
	for i := 1; i < len(q.fanOuts); i++ {
		if i == candidatesPerEnd {
			i = max(i, len(q.fanOuts)-candidatesPerEnd)
		}
		if rank := q.rank(q.fanOuts[i], now); rank < lowest {
			best = i
			lowest = rank
		}
	}
	return best
}

// rank returns the priority of f. The fan-out with the lowest rank gets the next turn.
//
// The base rank is the number of recent turns that f's caller will have had when f is done, so light callers and small
// fan-outs go first. Three rules adjust it:
//
//   - A fan-out counts as smaller the longer it waits. This credit keeps a large fan-out from starving behind
//     smaller fan-outs of the same caller.
//   - The rank of a fan-out that has begun is halved, so that it finishes and its work is not wasted. This
//     priority ends after longFanOutTurns.
//   - The rank of a fan-out that has not begun grows as its deadline nears, so it yields to fan-outs that still
//     have time to finish.
func (q *fanOutQueue) rank(f *fanOut, now time.Time) float64 {
	credit := (q.turns - f.creditFrom) / turnsPerCredit
	size := max(min(f.calls.Len(), maxBacklog)-credit, 1)
	rank := float64(q.usage[f.caller] + size)
	switch turns := f.job.turns.Load(); {
	case turns >= longFanOutTurns:
		return rank
	case turns > 0:
		return rank / 2
	}
	left := f.timeLeftFraction(now)
	return rank / (left * left)
}

// charge records that f got a turn, and periodically decays the usage of all callers.
func (q *fanOutQueue) charge(f *fanOut) {
	f.job.turns.Add(1)
	q.usage[f.caller]++
	q.turns++
	// A fan-out's own turn earns no credit, and spends one credit if there is any.
	f.creditFrom = min(f.creditFrom+1+turnsPerCredit, q.turns)
	if q.turns%usageHalfLife != 0 {
		return
	}
	for caller := range q.usage {
		q.usage[caller] /= 2
		if q.usage[caller] == 0 {
			delete(q.usage, caller)
		}
	}
}

// timeLeftFraction returns the fraction of the time between f's arrival and its deadline that remains, plus a grace of
// one eighth, and at most 1. With the grace, a short wait does not change the rank, so the arrival order is kept.
func (f *fanOut) timeLeftFraction(now time.Time) float64 {
	const grace = 1.0 / 8
	switch {
	case f.deadline.IsZero():
		return 1
	case !now.Before(f.deadline):
		return grace
	}
	return min(grace+float64(f.deadline.Sub(now))/float64(f.deadline.Sub(f.arrived)), 1)
}

// await waits for a call's turn. A fan-out that has not begun gives up when a tenth of its time remains, so that its
// caller learns of the concurrency limit instead of getting a timeout. A fan-out that has begun waits until ctx is
// done.
func (f *fanOut) await(ctx context.Context, turn <-chan struct{}) *rpcerr.Error {
	until := Until{Event: turn}
	if deadline, ok := ctx.Deadline(); ok {
		margin := deadline.Sub(f.arrived) / 10
		until.Poll = max(time.Until(deadline)-margin, 1) // A Poll of 0 would mean no limit.
	}
	nearDeadline := f.job.Waits.Wait(ctx, until)
	if nearDeadline {
		if f.job.turns.Load() == 0 {
			return rpcerr.New(rpcerr.ResourceExhausted, rpcerr.ExecutedNo,
				"concurrency limit reached; the fan-out could not begin in time; retry later").
				WithDetail(rpcerr.DetailLimit, rpcerr.LimitMaxConcurrent)
		}
		f.job.Waits.Wait(ctx, Until{Event: turn})
	}
	if ctx.Err() != nil {
		return rpcerr.FromContext(ctx, rpcerr.ExecutedNo)
	}
	return nil
}
