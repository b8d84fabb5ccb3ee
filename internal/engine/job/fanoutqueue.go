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

// FanOutQueues hold back the calls of a node's fan-outs while their function is full. Left to compete, overlapping fan-outs would get
// a few places each in the function's own queue, and all miss their deadlines. Here one is served after the other.
//
// A function has such a queue from its first rejection until no call waits. Each call that ends gives a waiting one its turn, and
// a timer probes for capacity that others have freed. The limits on requests in flight bound a queue's length.
//
// The zero value is ready to use. It is safe for concurrent use.
type FanOutQueues struct {
	count atomic.Int32 // len(queues)

	mu     sync.Mutex
	queues map[queueKey]*fanOutQueue
}

type queueKey struct{ function, locs, node string }

func queueKeyOf(j *Job, cmd *wire.Command) queueKey {
	return queueKey{cmd.Function, strings.Join(cmd.Locs, "\x00"), j.Request.Node}
}

const (
	minProbeDelay = 10 * time.Millisecond
	maxProbeDelay = 250 * time.Millisecond

	usageHalfLife  = 256 // turns
	longFanOut     = 64  // after this many turns, a fan-out no longer goes before those that have not begun
	maxBacklog     = 32  // a longer one does not add to a fan-out's rank
	turnsPerCredit = 4   // a fan-out counts as one call smaller for this many turns of others
	endLength      = 32  // how many fan-outs at each end of a queue compete for a turn
)

// A fanOutQueue holds the fan-outs that wait for one function.
type fanOutQueue struct {
	key     queueKey
	fanOuts []*fanOut // those that have begun, and then the others in arrival order
	byJob   map[*Job]*fanOut
	usage   map[admission.CallerKey]int // turns, with exponential decay
	turns   int

	timer    *time.Timer
	delay    time.Duration // between probes
	probes   int           // how many calls the next probe sends
	rejected bool          // since the last probe
}

// A fanOut is a request that has calls in a queue.
type fanOut struct {
	job      *Job
	caller   admission.CallerKey
	arrived  time.Time
	deadline time.Time // zero if there is none
	calls    list.List // of chan struct{}, which is closed at the call's turn

	creditFrom int // the queue's turns since this number have earned it credit
}

// Any reports whether any function has a queue.
func (qs *FanOutQueues) Any() bool { return qs.count.Load() > 0 }

// Has reports whether cmd's function has a queue.
func (qs *FanOutQueues) Has(j *Job, cmd *wire.Command) bool {
	qs.mu.Lock()
	defer qs.mu.Unlock()
	return qs.queues[queueKeyOf(j, cmd)] != nil
}

// Wait blocks until it is the turn of j's call of cmd, which its function may just have rejected. Unless there is an error, the
// caller must call Done when the call has ended, or Wait again if it is rejected.
func (qs *FanOutQueues) Wait(ctx context.Context, j *Job, cmd *wire.Command, rejected bool) *rpcerr.Error {
	qs.mu.Lock()
	q := qs.open(queueKeyOf(j, cmd))
	if rejected {
		q.rejected = true
		j.turns.Store(max(j.turns.Load()-1, 0))
	}
	f := q.join(ctx, j)
	turn := make(chan struct{})
	place := f.calls.PushBack(turn)
	qs.mu.Unlock()

	err := f.await(ctx, turn)
	if err == nil {
		return nil
	}
	qs.mu.Lock()
	defer qs.mu.Unlock()
	select {
	case <-turn:
		return nil
	default:
		q.remove(f, place)
		qs.closeIfEmpty(q)
		return err
	}
}

// Done passes on the turn of j's call of cmd, which has ended.
func (qs *FanOutQueues) Done(j *Job, cmd *wire.Command) {
	qs.mu.Lock()
	defer qs.mu.Unlock()
	j.turns.CompareAndSwap(0, 1) // the call may be older than the queue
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

// join returns j's place in the queue, which may be new.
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
func (q *fanOutQueue) remove(f *fanOut, place *list.Element) chan struct{} {
	turn, _ := f.calls.Remove(place).(chan struct{})
	if f.calls.Len() == 0 {
		i := slices.Index(q.fanOuts, f)
		q.fanOuts = slices.Delete(q.fanOuts, i, i+1)
		delete(q.byJob, f.job)
	}
	return turn
}

// probe sends calls for which none has ended: ever more and sooner while they are accepted, and otherwise one, ever later.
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
		copy(q.fanOuts[1:], q.fanOuts[:i])
		q.fanOuts[0] = f
		q.charge(f)
		close(q.remove(f, f.calls.Front()))
	}
}

// next returns the index of the fan-out with the lowest rank.
func (q *fanOutQueue) next(now time.Time) int {
	best, lowest := 0, q.rank(q.fanOuts[0], now)
	for i := 1; i < len(q.fanOuts); i++ {
		if i == endLength {
			i = max(i, len(q.fanOuts)-endLength)
		}
		if rank := q.rank(q.fanOuts[i], now); rank < lowest {
			best = i
			lowest = rank
		}
	}
	return best
}

// rank is the number of turns that f's caller will have had when f is done, so light callers and small fan-outs go first. It
// counts half once f has begun, so that its work is not wasted, and grows as the time of one that has not runs out. Credit for
// waiting keeps a large fan-out from starving behind smaller ones of its caller.
func (q *fanOutQueue) rank(f *fanOut, now time.Time) float64 {
	credit := (q.turns - f.creditFrom) / turnsPerCredit
	size := max(min(f.calls.Len(), maxBacklog)-credit, 1)
	rank := float64(q.usage[f.caller] + size)
	switch turns := f.job.turns.Load(); {
	case turns >= longFanOut:
		return rank
	case turns > 0:
		return rank / 2
	}
	left := f.timeLeft(now)
	return rank / (left * left)
}

// charge records that f got a turn.
func (q *fanOutQueue) charge(f *fanOut) {
	f.job.turns.Add(1)
	q.usage[f.caller]++
	q.turns++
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

// timeLeft returns the part of its time that f has left. The first eighth is free, so that short waits keep the arrival order.
func (f *fanOut) timeLeft(now time.Time) float64 {
	const free = 1.0 / 8
	switch {
	case f.deadline.IsZero():
		return 1
	case !now.Before(f.deadline):
		return free
	}
	return min(free+float64(f.deadline.Sub(now))/float64(f.deadline.Sub(f.arrived)), 1)
}

// await waits for a call's turn. A fan-out that has not begun gives up shortly before its deadline, so that its caller learns why.
func (f *fanOut) await(ctx context.Context, turn <-chan struct{}) *rpcerr.Error {
	until := Until{Event: turn}
	if deadline, ok := ctx.Deadline(); ok {
		until.Poll = max(time.Until(deadline)-deadline.Sub(f.arrived)/10, 1)
	}
	if f.job.Waits.Wait(ctx, until) {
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
