package gossip

import (
	"cmp"
	"container/heap"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"github.com/mpreg/mpreg/internal/wire"
)

// Machine runs the membership protocol for the local node. Times are monotonic durations
// since an arbitrary epoch. A Machine is not safe for concurrent use. Its methods
// accumulate output, which the caller collects with [Machine.TakeOutput].
type Machine struct {
	rand         *rand.Rand
	merge        func(parts []string) (string, error)
	maxMembers   int
	tombstoneTTL time.Duration

	now        time.Duration
	view       view
	self       *record
	links      links
	seeds      []*seed
	sample     seedSample
	knownSeeds pacer // of their redials
	lost       lostNodes
	load       uint64

	stalls stalls

	earlyReports  map[string]*suspicion    // reports about unknown nodes, by subject
	confirmations map[string]*confirmation // pending, by the metadata's owner
	lists         sharedLists
	fetching      map[wire.FunctionsDigest]*record // the record whose pull should bring each missing list
	timers        timerHeap
	scratch       []*record // reused for monitor lists
	pullsQueued   bool      // some record may be in state pullQueued

	tickAt, flushAt, reconcileAt, seedDialAt time.Duration
	flushedAt                                time.Duration // when updates were last sent

	changedAt     time.Duration // when the view last changed
	degradedUntil time.Duration // local soft evidence is distrusted until then, after a late tick
	repairLink    *link         // the link with a view comparison in progress, or nil
	repairStart   time.Duration
	awaited       []uint64      // keys of unknown nodes that recent digests listed
	awaitedAt     time.Duration // when the last of them was requested

	refutations         int        // recent refutations; decremented every tick
	deferredStamp       wire.Stamp // the highest stamp awaiting refutation, or zero
	deferredMetaVersion uint64

	due      bool // some link has output due
	out      Output
	counters counters
}

// counters make enforced limits and late ticks observable in tests.
type counters struct {
	refutations uint64 // claims about this node that it refuted
	pulls       uint64 // metadata requests sent
	lateTicks   uint64 // ticks late enough to indicate a local stall
	limited     uint64 // repair requests rejected by a rate limiter
	ignored     uint64 // messages, records and reports dropped
}

// New returns the machine for a node that starts at now. It clamps the incarnation to the
// range that the wire format supports.
func New(now time.Duration, cfg Config) *Machine {
	m := &Machine{
		rand: cfg.Rand, merge: cfg.Merge, maxMembers: maxMembers, tombstoneTTL: tombstoneTTL,
		now: now, view: newView(), links: links{byID: make(map[string]*link)},
		earlyReports: make(map[string]*suspicion), confirmations: make(map[string]*confirmation),
		lists: make(sharedLists), fetching: make(map[wire.FunctionsDigest]*record),
		flushAt: never, flushedAt: now - flushInterval, reconcileAt: never, seedDialAt: now,
	}
	incarnation := min(max(cfg.Incarnation, 1), wire.MaxIncarnation)
	m.self = newRecord(cfg.ID)
	m.view.add(m.self)
	m.view.set(m.self, &wire.Record{
		ID: cfg.ID, Name: cfg.Name, URLs: slices.Clone(cfg.URLs),
		Stamp: wire.Stamp{Incarnation: incarnation, Version: 1}, MetadataVersion: uint64(incarnation),
	})
	m.self.since = now
	m.setParts(m.self, uint64(incarnation), cfg.Metadata)
	m.changedAt = now - settleTime
	m.tickAt = now + time.Duration(m.rand.Int64N(int64(tickInterval)))
	m.knownSeeds = pacer(m.rand.Float64())
	m.lost.pacer = pacer(m.rand.Float64())
	return m
}

// NextDeadline returns when Advance must next be called. Other methods may move the
// deadline earlier.
func (m *Machine) NextDeadline() time.Duration {
	next := min(m.tickAt, m.flushAt, m.reconcileAt, m.seedDialAt)
	if len(m.timers) > 0 {
		next = min(next, m.timers[0].timerAt)
	}
	return next
}

// NextTick returns when the next tick is due. A tick detects silent links, so an
// overloaded caller should process all pending input before advancing to it.
func (m *Machine) NextTick() time.Duration { return m.tickAt }

// Advance runs all work that is due. Call MarkActive first for each link that has
// received data.
//
// Advance must not overtake unread messages. Under CPU pressure Go runs timers long
// before reader goroutines, so a timer must yield (runtime.Gosched, two or three times)
// before calling Advance. Otherwise the tick looks punctual, the node blames its peers
// for its own slowness, and a starting cluster may never converge.
func (m *Machine) Advance(now time.Duration) {
	m.setTime(now)
	if m.tickAt <= m.now {
		m.tick()
	}
	for len(m.timers) > 0 && m.timers[0].timerAt <= m.now {
		m.fireTimer(m.timers[0])
	}
	if m.reconcileAt <= m.now {
		m.reconcile()
	}
	if m.seedDialAt <= m.now {
		m.dialSeeds()
	}
	if m.flushAt <= m.now {
		m.flush()
	}
}

// fireTimer handles the expired deadlines of r.
func (m *Machine) fireTimer(r *record) {
	if r.reconnectBy <= m.now {
		r.reconnectBy = never
		if m.links.get(r.id) == nil {
			m.reportUnreachable(r, false)
		}
	}
	if r.pull.state == pullAsked && r.pull.deadline <= m.now {
		m.checkPull(r)
	}
	if r.suspicion != nil && r.suspicion.deadline <= m.now {
		m.evaluate(r)
	}
	m.timers.update(r)
}

// SetLoad sets the local load that subsequent ticks report.
func (m *Machine) SetLoad(n uint64) { m.load = n }

func (m *Machine) emit(e Event) { m.out.Events = append(m.out.Events, e) }

func (m *Machine) warn(kind WarningKind, id, from string) {
	if len(m.out.Warnings) < maxWarnings {
		m.out.Warnings = append(m.out.Warnings, Warning{kind, id, from})
	}
}

// setTime updates the current time and detects local stalls. Every method that takes the
// current time calls it first.
func (m *Machine) setTime(now time.Duration) {
	m.now = max(m.now, now)
	late := m.now - m.tickAt
	if late <= tickInterval/2 {
		return
	}
	// This node stalled. Its peers were not silent: their messages are still in the
	// socket buffers.
	m.tickAt = m.now
	m.degradedUntil = m.now + silenceTimeout
	m.counters.lateTicks++
	m.extendDeadlines(late)
}

// extendDeadlines postpones all timeouts by late, as if that time had not passed.
func (m *Machine) extendDeadlines(late time.Duration) {
	extend := func(t *time.Duration) {
		if *t != never {
			*t += late
		}
	}
	for _, l := range m.links.sorted {
		l.lastActive = min(l.lastActive+late, m.now)
		extend(&l.idleSince)
	}
	for _, r := range m.view.sorted {
		extend(&r.missingSince)
		extend(&r.reconnectBy)
		extend(&r.pull.askedAt)
		extend(&r.pull.deadline)
		if s := r.suspicion; s != nil {
			s.since += late
			s.rumorAt += late
			extend(&s.deadline)
		}
		m.timers.update(r)
	}
	for _, s := range m.earlyReports {
		s.since += late
	}
}

// timerHeap is a min-heap of records by deadline. Each record appears at most once, so
// the view bounds its size.
type timerHeap []*record

// Len, Less, Swap, Push and Pop implement heap.Interface.
func (h timerHeap) Len() int { return len(h) }

// Less breaks ties by ID to keep runs deterministic.
func (h timerHeap) Less(i, j int) bool {
	return cmp.Or(cmp.Compare(h[i].timerAt, h[j].timerAt), strings.Compare(h[i].id, h[j].id)) < 0
}

func (h timerHeap) Swap(i, j int) {
	h[i], h[j] = h[j], h[i]
	h[i].timerIndex, h[j].timerIndex = i, j
}

// Push appends a *record.
func (h *timerHeap) Push(x any) {
	r, _ := x.(*record)
	r.timerIndex = len(*h)
	*h = append(*h, r)
}

// Pop removes the last record.
func (h *timerHeap) Pop() any {
	last := len(*h) - 1
	r := (*h)[last]
	(*h)[last] = nil
	*h = (*h)[:last]
	r.timerIndex = -1
	return r
}

// update adds, moves or removes r to match its earliest deadline.
func (h *timerHeap) update(r *record) {
	wake := r.deadline()
	switch {
	case wake == r.timerAt:
	case r.timerIndex < 0:
		r.timerAt = wake
		heap.Push(h, r)
	case wake == never:
		heap.Remove(h, r.timerIndex)
		r.timerAt = never
	default:
		r.timerAt = wake
		heap.Fix(h, r.timerIndex)
	}
}
