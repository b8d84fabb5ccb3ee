package dispatch

import (
	"hash/maphash"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/mpreg/mpreg/internal/admission"
	"github.com/mpreg/mpreg/internal/engine/job"
	"github.com/mpreg/mpreg/internal/wire"
)

// This file carries crash counts (see crash.go) from a failed request to the client's retry. Otherwise each retry would
// start from zero, and could crash more workers. A retry has a new request ID, so it is recognized by a heuristic: it
// comes from the same caller within retryWindow, has equal commands, and has a timeout that fits the time left.

const (
	// retryWindow is how long after a failure an equal request counts as its retry. Clients retry at once, but with a
	// new ID.
	retryWindow = time.Second

	// timeoutRounding allows for clients that send whole milliseconds.
	timeoutRounding = time.Millisecond

	// maxFailedRequests limits the requests that are remembered. Beyond it, a retry starts with no crash counts.
	maxFailedRequests = 1 << 14
)

// A failedRequest is a request that has failed after a worker crash, and that its client may send again.
type failedRequest struct {
	counts   *sync.Map     // see crashCounts
	timeout  time.Duration // the request's timeout, or 0 for none
	duration time.Duration // the duration of the last attempt, a lower bound for the request's
}

// mayBeRetriedAs reports whether an equal request with this timeout can be a retry of f. A retry has only the time that
// is left, whereas a new request has the full timeout again. The threshold is halfway between the two: if f had 10 s
// and failed after 4 s, a timeout of up to 8 s marks a retry.
func (f *failedRequest) mayBeRetriedAs(timeout time.Duration) bool {
	if f.timeout == 0 || timeout == 0 {
		return f.timeout == timeout
	}
	return timeout <= f.timeout-f.duration/2+timeoutRounding
}

// failedRequests holds the [crashCounts] of the requests that have just failed. It is safe for concurrent use.
type failedRequests struct {
	// count is the number of entries. It lets requests skip the lock in the common case that there are none.
	count atomic.Int32

	mu sync.Mutex
	// byCaller holds the entries by caller and then by fingerprint, oldest first.
	byCaller map[admission.CallerKey]map[uint64][]*failedRequest
}

// add remembers the crash counts of j's request for retryWindow.
func (t *failedRequests) add(j *job.Job, counts *sync.Map, duration time.Duration) {
	failed := &failedRequest{counts: counts, timeout: j.Request.Timeout(), duration: duration}
	caller := j.CallerKey()
	key := fingerprint(j.Request)
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.count.Load() >= maxFailedRequests {
		return
	}
	if t.byCaller == nil {
		t.byCaller = make(map[admission.CallerKey]map[uint64][]*failedRequest)
	}
	if t.byCaller[caller] == nil {
		t.byCaller[caller] = make(map[uint64][]*failedRequest)
	}
	t.byCaller[caller][key] = append(t.byCaller[caller][key], failed)
	t.count.Add(1)
	time.AfterFunc(retryWindow, func() {
		t.remove(caller, key, func(other *failedRequest) bool { return other == failed })
	})
}

// take removes and returns the crash counts of the request that j may be a retry of, or nil.
func (t *failedRequests) take(j *job.Job) *sync.Map {
	caller := j.CallerKey()
	t.mu.Lock()
	known := t.byCaller[caller] != nil
	t.mu.Unlock()
	if !known { // spare other callers the cost of hashing their arguments
		return nil
	}
	return t.remove(caller, fingerprint(j.Request), func(f *failedRequest) bool { return f.mayBeRetriedAs(j.Request.Timeout()) })
}

// remove removes the oldest entry that matches, and returns its crash counts or nil.
func (t *failedRequests) remove(caller admission.CallerKey, key uint64, match func(*failedRequest) bool) *sync.Map {
	t.mu.Lock()
	defer t.mu.Unlock()
	requests := t.byCaller[caller]
	i := slices.IndexFunc(requests[key], match)
	if i < 0 {
		return nil
	}
	counts := requests[key][i].counts
	t.count.Add(-1)
	requests[key] = slices.Delete(requests[key], i, i+1)
	if len(requests[key]) == 0 {
		delete(requests, key)
	}
	if len(requests) == 0 {
		delete(t.byCaller, caller)
	}
	return counts
}

var fingerprintSeed = maphash.MakeSeed()

// fingerprint returns a hash of the names, functions, locs and arguments of a request's commands.
func fingerprint(r *wire.Request) uint64 {
	var h maphash.Hash
	h.SetSeed(fingerprintSeed)
	text := func(s string) { maphash.WriteComparable(&h, s) }
	data := func(b []byte) { maphash.WriteComparable(&h, maphash.Bytes(fingerprintSeed, b)) }
	for i := range r.Commands {
		cmd := &r.Commands[i]
		text(cmd.Name)
		text(cmd.Function)
		for _, loc := range cmd.Locs {
			text(loc)
		}
		for _, arg := range cmd.Args {
			data(arg.Bytes())
		}
		for _, name := range slices.Sorted(maps.Keys(cmd.Kwargs)) {
			text(name)
			data(cmd.Kwargs[name].Bytes())
		}
	}
	return h.Sum64()
}
