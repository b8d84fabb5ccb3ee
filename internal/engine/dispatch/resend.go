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

const (
	// resendWindow is how long after a failure an equal request counts as its retry. Clients retry at once, but with a new ID.
	resendWindow = time.Second

	// maxResends limits the requests that are remembered. Further ones start from zero if they are sent again.
	maxResends = 1 << 14
)

// resends holds the [crashCounts] of the requests that have just failed. It is safe for concurrent use.
type resends struct {
	count atomic.Int32 // so that requests need no lock while it is empty

	mu       sync.Mutex
	byCaller map[admission.CallerKey]map[uint64][]*sync.Map // then by fingerprint
}

func (t *resends) add(j *job.Job, counts *sync.Map) {
	caller, key := j.CallerKey(), fingerprint(j.Request)
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.count.Load() >= maxResends {
		return
	}
	if t.byCaller == nil {
		t.byCaller = make(map[admission.CallerKey]map[uint64][]*sync.Map)
	}
	if t.byCaller[caller] == nil {
		t.byCaller[caller] = make(map[uint64][]*sync.Map)
	}
	t.byCaller[caller][key] = append(t.byCaller[caller][key], counts)
	t.count.Add(1)
	time.AfterFunc(resendWindow, func() {
		t.remove(caller, key, func(other *sync.Map) bool { return other == counts })
	})
}

// take removes and returns the sums of an equal request from the same caller, or nil.
func (t *resends) take(j *job.Job) *sync.Map {
	caller := j.CallerKey()
	t.mu.Lock()
	known := t.byCaller[caller] != nil
	t.mu.Unlock()
	if !known {
		return nil
	}
	return t.remove(caller, fingerprint(j.Request), func(*sync.Map) bool { return true })
}

// remove removes and returns the oldest entry that matches, or nil.
func (t *resends) remove(caller admission.CallerKey, key uint64, match func(*sync.Map) bool) *sync.Map {
	t.mu.Lock()
	defer t.mu.Unlock()
	requests := t.byCaller[caller]
	i := slices.IndexFunc(requests[key], match)
	if i < 0 {
		return nil
	}
	counts := requests[key][i]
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

// fingerprint returns a hash of the functions, locs and arguments of a request's commands.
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
