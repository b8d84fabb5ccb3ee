package main

import (
	"runtime"
	"runtime/debug"
)

// memory describes a host's hard memory limit, and its own use of that memory. The zero value has no limit.
type memory struct {
	limit        int // in bytes
	softPercent  int // GOMEMLIMIT, as a percentage of the limit
	cachePercent int // the host's own data, likewise
	garbage      int // the bytes that a job of the host allocates once in every callsPerJob calls
}

// linkedSize is the part of a cache that consists of small objects. It makes a garbage collection last far longer than a
// call, as in a real application. The rest is never touched, and so costs no time.
const linkedSize = 4 * mib

type cacheEntry struct {
	next *cacheEntry
	_    [24]byte
}

const cacheEntrySize = 32

// hostData keeps the host's own data alive.
var hostData struct {
	entries *cacheEntry
	bytes   []byte
	garbage []byte
}

// apply limits the memory of this process, and fills the cache.
func (m memory) apply() error {
	if m.limit == 0 {
		debug.SetGCPercent(400) // saves time, and changes no outcome without a limit
		return nil
	}
	if err := limitMemory(m.limit); err != nil {
		return err
	}
	debug.SetMemoryLimit(int64(m.limit / 100 * m.softPercent))
	if m.cachePercent > 0 {
		for range linkedSize / cacheEntrySize {
			hostData.entries = &cacheEntry{next: hostData.entries}
		}
		hostData.bytes = make([]byte, m.limit/100*m.cachePercent-linkedSize)
	}
	runtime.GC()
	return nil
}

const callsPerJob = 50

// runJob makes the host's own garbage, if that is due before the call with this ID.
func (m memory) runJob(id int) {
	const pieceSize = 16 * kib
	if id%callsPerJob != callsPerJob-1 {
		return
	}
	for range m.garbage / pieceSize {
		hostData.garbage = make([]byte, pieceSize)
	}
}
