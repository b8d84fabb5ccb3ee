package main

import (
	"fmt"
	"os"
	"runtime"
	"runtime/debug"
	"runtime/metrics"
	"strings"
	"sync"
	"time"
)

// heapWatch records the largest size of this process's heap. The zero heapWatch
// is ready to use.
type heapWatch struct {
	mu   sync.Mutex
	peak uint64
	stop chan struct{} // nil if it is not watching
	done sync.WaitGroup
}

// begin starts watching, after a garbage collection.
func (w *heapWatch) begin() {
	w.end()
	runtime.GC()
	w.mu.Lock()
	defer w.mu.Unlock()
	stop := make(chan struct{})
	w.peak, w.stop = heapBytes(), stop
	w.done.Go(func() {
		tick := time.NewTicker(time.Millisecond)
		defer tick.Stop()
		for {
			select {
			case <-stop:
				return
			case <-tick.C:
				w.note(heapBytes())
			}
		}
	})
}

// end stops watching, and returns the peak heap size in bytes.
func (w *heapWatch) end() uint64 {
	w.mu.Lock()
	if w.stop != nil {
		close(w.stop)
		w.stop = nil
		w.peak = max(w.peak, heapBytes())
	}
	w.mu.Unlock()
	w.done.Wait()
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.peak
}

func (w *heapWatch) note(bytes uint64) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.peak = max(w.peak, bytes)
}

// heapBytes returns the bytes on the heap, including garbage. It does not use
// MemStats.HeapAlloc, because that would stop all goroutines.
func heapBytes() uint64 {
	s := []metrics.Sample{{Name: "/memory/classes/heap/objects:bytes"}}
	metrics.Read(s)
	return s[0].Value.Uint64()
}

// settling is how a process isolates a measurement from the previous one.
type settling int

const (
	unsettled settling = iota
	collected          // collect garbage
	emptied            // also release free memory, and reset the peak
)

func (s settling) do() {
	switch s {
	case unsettled:
	case collected:
		runtime.GC()
	case emptied:
		debug.FreeOSMemory()
		_ = os.WriteFile("/proc/self/clear_refs", []byte("5"), 0) // only Linux reports a peak
	}
}

// usage is what a process has used. Its fields are exported for JSON.
type usage struct {
	Mallocs, Bytes uint64
	CPU            time.Duration
	Syscalls       uint64 // reads and writes; 0 if unknown
	Peak           uint64 // peak resident bytes since the last reset; 0 if unknown
}

// used returns what this process has used since it started. It stops all
// goroutines for a moment.
func used() usage {
	var m runtime.MemStats
	runtime.ReadMemStats(&m)
	status, _ := os.ReadFile("/proc/self/status")
	calls, _ := os.ReadFile("/proc/self/io")
	return usage{
		Mallocs:  m.Mallocs,
		Bytes:    m.TotalAlloc,
		CPU:      cpuTime(),
		Syscalls: procNumber(string(calls), "syscr:") + procNumber(string(calls), "syscw:"),
		Peak:     peakOf(string(status)),
	}
}

// peakOf returns the peak resident size, given the text of /proc/self/status.
func peakOf(status string) uint64 { return procNumber(status, "VmHWM:") << 10 }

// procNumber returns the number that follows a label in the text of a /proc file, or 0.
func procNumber(text, label string) (n uint64) {
	for line := range strings.Lines(text) {
		// Scanning every line would add hundreds of allocations to a measurement.
		if rest, ok := strings.CutPrefix(line, label); ok {
			_, _ = fmt.Sscan(rest, &n) // 0 if malformed
			break
		}
	}
	return n
}

// since returns what was used since before. It keeps the peak.
func (u usage) since(before usage) usage {
	return usage{u.Mallocs - before.Mallocs, u.Bytes - before.Bytes, u.CPU - before.CPU, u.Syscalls - before.Syscalls, u.Peak}
}

// plus returns the combined usage of two processes.
func (u usage) plus(other usage) usage {
	return usage{u.Mallocs + other.Mallocs, u.Bytes + other.Bytes, u.CPU + other.CPU, u.Syscalls + other.Syscalls, u.Peak + other.Peak}
}
