package link_test

import (
	"bytes"
	"runtime"
	"testing"

	"github.com/mpreg/mpreg/internal/link"
)

// liveHeap returns the size of the heap without the contents of pools.
func liveHeap() int64 {
	runtime.GC()
	runtime.GC()
	var m runtime.MemStats
	runtime.ReadMemStats(&m)
	return int64(m.HeapAlloc)
}

// TestIdleLinksHoldNoBuffers checks the heap of links that have exchanged messages of all size classes.
func TestIdleLinksHoldNoBuffers(t *testing.T) {
	const (
		pairs       = 50
		maxPerPair  = 14 << 10 // less than any buffer
		maxAttempts = 1000     // the last reader and flusher may still be running
	)
	for name, test := range map[string]struct {
		cfg    link.Config
		memory bool
	}{
		"socket":      {},
		"framed":      {cfg: link.Config{Framed: "frames"}},
		"compression": {cfg: link.Config{Compression: true}},
		"no socket":   {memory: true},
	} {
		t.Run(name, func(t *testing.T) {
			h := newHost(t, test.cfg, test.memory)
			before := liveHeap()
			for range pairs {
				server, client := h.link(t, test.cfg)
				arrived := make(chan struct{}, 1)
				for _, l := range []*link.Link{server, client} {
					serve(t, l, handler(func(link.Kind, []byte) { arrived <- struct{}{} }))
				}
				for _, size := range []int{100_000, 40_000, 20_000, 5000} {
					for _, l := range []*link.Link{server, client} {
						if err := l.Send(t.Context(), link.Binary, bytes.Repeat([]byte{1}, size), nil); err != nil {
							t.Fatal(err)
						}
						<-arrived
					}
				}
			}
			var each int64
			for range maxAttempts {
				if each = (liveHeap() - before) / pairs; each <= maxPerPair {
					return
				}
			}
			t.Errorf("a pair of idle links holds %d bytes, want at most %d", each, maxPerPair)
		})
	}
}
