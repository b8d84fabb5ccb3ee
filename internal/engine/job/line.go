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

// Lines hold back the calls of a node's fan-outs while their function is full. Left to compete, overlapping fan-outs would get
// a few places each in the function's queue, and all miss their deadlines. A line serves one after the other.
//
// A function has a line from its first rejection until no call waits. Each call that ends gives a waiting one its turn, and
// a timer probes for capacity that others have freed. The limits on requests in flight bound a line's length.
//
// The zero value is ready to use. It is safe for concurrent use.
type Lines struct {
	count atomic.Int32 // len(lines)

	mu    sync.Mutex
	lines map[lineKey]*line
}

type lineKey struct{ function, locs string }

func lineKeyOf(cmd *wire.Command) lineKey {
	return lineKey{cmd.Function, strings.Join(cmd.Locs, "\x00")}
}

const (
	minProbeDelay = 10 * time.Millisecond
	maxProbeDelay = 250 * time.Millisecond

	usageHalfLife = 256 // turns
	longFanOut    = 64  // after this many turns, a fan-out no longer goes before those that have not begun
	maxBacklog    = 32  // a longer one does not add to a fan-out's rank
	endLength     = 32  // how many fan-outs at each end of a line compete for a turn
)

// A line holds the fan-outs that wait for one function.
type line struct {
	key     lineKey
	fanOuts []*fanOut // those that have begun, and then the others in arrival order
	byJob   map[*Job]*fanOut
	usage   map[admission.CallerKey]int // turns, with exponential decay
	turns   int

	timer    *time.Timer
	delay    time.Duration // between probes
	probes   int           // how many calls the next probe sends
	rejected bool          // since the last probe
}

// A fanOut is a request that has calls in a line.
type fanOut struct {
	job      *Job
	caller   admission.CallerKey
	arrived  time.Time
	deadline time.Time // zero if there is none
	calls    list.List // of chan struct{}, which is closed at the call's turn
}

// Any reports whether any function has a line.
func (ls *Lines) Any() bool { return ls.count.Load() > 0 }

// Has reports whether cmd's function has a line.
func (ls *Lines) Has(cmd *wire.Command) bool {
	ls.mu.Lock()
	defer ls.mu.Unlock()
	return ls.lines[lineKeyOf(cmd)] != nil
}

// Wait blocks until it is the turn of j's call of cmd, which its function may just have rejected. Unless there is an error, the
// caller must call Done when the call has ended, or Wait again if it is rejected.
func (ls *Lines) Wait(ctx context.Context, j *Job, cmd *wire.Command, rejected bool) *rpcerr.Error {
	ls.mu.Lock()
	l := ls.open(lineKeyOf(cmd))
	if rejected {
		l.rejected = true
		j.turns.Store(max(j.turns.Load()-1, 0))
	}
	f := l.join(ctx, j)
	turn := make(chan struct{})
	place := f.calls.PushBack(turn)
	ls.mu.Unlock()

	err := f.await(ctx, turn)
	if err == nil {
		return nil
	}
	ls.mu.Lock()
	defer ls.mu.Unlock()
	select {
	case <-turn:
		return nil
	default:
		l.remove(f, place)
		ls.closeIfEmpty(l)
		return err
	}
}

// Done passes on the turn of j's call of cmd, which has ended.
func (ls *Lines) Done(j *Job, cmd *wire.Command) {
	ls.mu.Lock()
	defer ls.mu.Unlock()
	j.turns.CompareAndSwap(0, 1) // the call may be older than the line
	if l := ls.lines[lineKeyOf(cmd)]; l != nil {
		l.advance(1)
		ls.closeIfEmpty(l)
	}
}

// open returns a function's line, which may be new. The caller holds mu.
func (ls *Lines) open(key lineKey) *line {
	if l := ls.lines[key]; l != nil {
		return l
	}
	l := &line{key: key, byJob: map[*Job]*fanOut{}, usage: map[admission.CallerKey]int{}, delay: minProbeDelay, probes: 1}
	l.timer = time.AfterFunc(l.delay, func() {
		ls.mu.Lock()
		defer ls.mu.Unlock()
		if ls.lines[key] == l {
			l.probe()
			ls.closeIfEmpty(l)
		}
	})
	if ls.lines == nil {
		ls.lines = make(map[lineKey]*line)
	}
	ls.lines[key] = l
	ls.count.Add(1)
	return l
}

// closeIfEmpty removes an open line in which no call waits. The caller holds mu.
func (ls *Lines) closeIfEmpty(l *line) {
	if len(l.fanOuts) == 0 {
		l.timer.Stop()
		delete(ls.lines, l.key)
		ls.count.Add(-1)
	}
}

// join returns j's place in the line, which may be new.
func (l *line) join(ctx context.Context, j *Job) *fanOut {
	f := l.byJob[j]
	if f == nil {
		f = &fanOut{job: j, caller: j.CallerKey(), arrived: time.Now()}
		f.deadline, _ = ctx.Deadline()
		l.byJob[j] = f
		l.fanOuts = append(l.fanOuts, f)
	}
	return f
}

// remove takes one of f's calls out of the line, and returns its channel.
func (l *line) remove(f *fanOut, place *list.Element) chan struct{} {
	turn, _ := f.calls.Remove(place).(chan struct{})
	if f.calls.Len() == 0 {
		i := slices.Index(l.fanOuts, f)
		l.fanOuts = slices.Delete(l.fanOuts, i, i+1)
		delete(l.byJob, f.job)
	}
	return turn
}

// probe sends calls for which none has ended: ever more and sooner while they are accepted, and otherwise one, ever later.
func (l *line) probe() {
	if l.rejected {
		l.probes = 1
		l.delay = min(2*l.delay, maxProbeDelay)
	} else {
		l.probes = min(2*l.probes, wire.MaxElements)
		l.delay = max(l.delay/2, minProbeDelay)
	}
	l.rejected = false
	l.advance(l.probes)
	l.timer.Reset(l.delay)
}

// advance gives up to n calls their turn.
func (l *line) advance(n int) {
	now := time.Now()
	for ; n > 0 && len(l.fanOuts) > 0; n-- {
		i := l.next(now)
		f := l.fanOuts[i]
		copy(l.fanOuts[1:], l.fanOuts[:i])
		l.fanOuts[0] = f
		l.charge(f)
		close(l.remove(f, f.calls.Front()))
	}
}

// next returns the index of the fan-out with the lowest rank.
func (l *line) next(now time.Time) int {
	best, lowest := 0, l.rank(l.fanOuts[0], now)
	for i := 1; i < len(l.fanOuts); i++ {
		if i == endLength {
			i = max(i, len(l.fanOuts)-endLength)
		}
		if rank := l.rank(l.fanOuts[i], now); rank < lowest {
			best = i
			lowest = rank
		}
	}
	return best
}

// rank is the number of turns that f's caller will have had when f is done, so light callers and small fan-outs go first. It
// counts half once f has begun, so that its work is not wasted, and grows as the time of one that has not runs out.
func (l *line) rank(f *fanOut, now time.Time) float64 {
	rank := float64(l.usage[f.caller] + min(f.calls.Len(), maxBacklog))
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
func (l *line) charge(f *fanOut) {
	f.job.turns.Add(1)
	l.usage[f.caller]++
	l.turns++
	if l.turns%usageHalfLife != 0 {
		return
	}
	for caller := range l.usage {
		l.usage[caller] /= 2
		if l.usage[caller] == 0 {
			delete(l.usage, caller)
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
