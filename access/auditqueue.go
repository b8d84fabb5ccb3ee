package access

import (
	"context"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"
	"time"
)

const (
	// Records beyond these limits are dropped. Allowed calls and refusals have separate limits.
	maxQueuedPerCaller = 4096
	maxQueued          = 4 * maxQueuedPerCaller

	stallTimeout = 100 * time.Millisecond // a writer that finishes no record in this time is stalled
	reportDelay  = 100 * time.Millisecond // drops within this time share one report
	flushTimeout = 2 * time.Second
)

// An account is the allowed calls or the refusals of one caller. Records are limited and counted per account,
// so that one cannot crowd out another.
type account struct {
	caller  string
	refused bool
}

// An auditEntry is a queued record.
type auditEntry struct {
	ctx     context.Context
	record  slog.Record
	from    account
	reports int64         // how many dropped records it reports; 0 in the record of a call
	done    chan struct{} // closed when it leaves the queue; nil if no call waits for it
}

// auditQueue writes the audit log on a separate goroutine, which exists only while records are queued.
//
// An allowed call waits for its record, so that the record survives a crash and a slow writer slows the calls
// instead of losing records. No call waits for a stalled writer, which may never return.
type auditQueue struct {
	handler  slog.Handler
	dropped  atomic.Int64
	finished atomic.Int64 // calls of the handler that have returned

	mu         sync.Mutex
	urgent     []*auditEntry // written before the backlog
	backlog    []*auditEntry // refusals that no call waits for
	queued     map[account]int
	total      map[bool]int      // by account.refused
	unreported map[account]int64 // dropped records that the log does not mention yet
	reportDue  bool              // the writer is to report them next
	timer      *time.Timer       // sets reportDue; nil unless it is pending
	idle       chan struct{}     // closed when the writer exits; nil if there is none
	stalled    bool
}

func newAuditQueue(h slog.Handler) *auditQueue {
	return &auditQueue{handler: h, queued: map[account]int{}, total: map[bool]int{}, unreported: map[account]int64{}}
}

// add writes a record, or counts it as dropped.
func (q *auditQueue) add(ctx context.Context, from account, r slog.Record) {
	if done := q.push(&auditEntry{ctx: context.WithoutCancel(ctx), record: r, from: from}); done != nil {
		q.await(done, ctx.Done())
	}
}

// push queues e. It returns the channel on which the call should wait, or nil.
func (q *auditQueue) push(e *auditEntry) <-chan struct{} {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.queued[e.from] >= maxQueuedPerCaller || q.total[e.from.refused] >= maxQueued {
		q.countDrop(e.from)
		return nil
	}
	q.queued[e.from]++
	q.total[e.from.refused]++
	if e.from.refused && q.idle != nil { // a refusal must not delay allowed calls
		q.backlog = append(q.backlog, e)
		return nil
	}
	if !q.stalled {
		e.done = make(chan struct{})
	}
	q.urgent = append(q.urgent, e)
	q.startWriter()
	return e.done
}

// await waits until done or canceled is closed, or the writer stalls.
func (q *auditQueue) await(done, canceled <-chan struct{}) {
	ticker := time.NewTicker(stallTimeout)
	defer ticker.Stop()
	for stalled := false; !stalled; {
		before := q.finished.Load()
		select {
		case <-done:
			return
		case <-canceled:
			return
		case <-ticker.C:
		}
		q.mu.Lock()
		stalled = q.idle != nil && q.finished.Load() == before
		q.stalled = q.stalled || stalled
		q.mu.Unlock()
	}
}

// drop counts a record that is not written.
func (q *auditQueue) drop(from account) {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.countDrop(from)
}

// countDrop is drop with q.mu held.
func (q *auditQueue) countDrop(from account) {
	q.dropped.Add(1)
	q.unreported[from]++
	q.scheduleReport()
}

// scheduleReport arranges for the unreported drops to be logged. q.mu must be held.
func (q *auditQueue) scheduleReport() {
	if q.timer == nil && len(q.unreported) > 0 {
		q.timer = time.AfterFunc(reportDelay, func() { q.report() })
	}
}

// report has the unreported drops logged next. It returns a channel that is closed when the queue is empty.
func (q *auditQueue) report() (idle <-chan struct{}) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.timer != nil {
		q.timer.Stop()
	}
	q.timer, q.reportDue = nil, true
	q.startWriter()
	return q.idle
}

// startWriter starts the writer unless it is running. q.mu must be held.
func (q *auditQueue) startWriter() {
	if q.idle != nil {
		return
	}
	q.idle = make(chan struct{})
	go q.write(nil)
}

// write is the writer. It starts with batch, and then drains the queue.
func (q *auditQueue) write(batch []*auditEntry) {
	defer func() {
		if len(batch) > 0 { // the handler called runtime.Goexit
			q.finish(batch[0], false)
			go q.write(batch[1:])
		}
	}()
	for ; ; batch = batch[1:] {
		if len(batch) == 0 {
			if batch = q.next(); batch == nil {
				return
			}
		}
		e := batch[0]
		q.finish(e, writeRecord(e.ctx, q.handler, e.record))
	}
}

// next returns the reports that are due and one record. If there are none, the writer must exit.
func (q *auditQueue) next() (batch []*auditEntry) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.reportDue {
		for from, n := range q.unreported {
			batch = append(batch, &auditEntry{ctx: context.Background(), record: dropRecord(from, n), from: from, reports: n})
		}
		clear(q.unreported)
		q.reportDue = false
	}
	for _, lane := range []*[]*auditEntry{&q.urgent, &q.backlog} {
		if len(*lane) > 0 {
			e := (*lane)[0]
			(*lane)[0], *lane = nil, (*lane)[1:]
			return append(batch, e)
		}
	}
	if batch == nil {
		close(q.idle)
		q.idle, q.stalled = nil, false
	}
	return batch
}

// finish accounts for an entry that was passed to the handler.
func (q *auditQueue) finish(e *auditEntry, written bool) {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.finished.Add(1)
	q.stalled = false
	switch {
	case e.reports == 0:
		q.release(e, written)
	case !written: // retried after the next record, so that a broken handler is not polled forever
		q.unreported[e.from] += e.reports
	}
}

// release frees the slot of a call's record. q.mu must be held.
func (q *auditQueue) release(e *auditEntry, written bool) {
	q.queued[e.from]--
	q.total[e.from.refused]--
	if written {
		q.scheduleReport()
	} else {
		q.countDrop(e.from)
	}
	if e.done != nil {
		close(e.done)
	}
}

// Dropped implements [hook.AuditLog].
func (q *auditQueue) Dropped() int64 { return q.dropped.Load() }

// Flush implements [hook.AuditLog]. A stalled writer outlives it.
func (q *auditQueue) Flush() {
	timeout := time.NewTimer(flushTimeout)
	defer timeout.Stop()
	select {
	case <-q.report():
	case <-timeout.C:
	}
	q.mu.Lock()
	for _, e := range slices.Concat(q.urgent, q.backlog) {
		q.release(e, false)
	}
	q.urgent, q.backlog = nil, nil
	q.mu.Unlock()
	q.await(q.report(), nil)
}
