package link

import (
	"bytes"
	"testing"
)

// TestWaitBufferFollowsBursts checks that only a run of large bursts makes a link wait in pooled memory.
func TestWaitBufferFollowsBursts(t *testing.T) {
	var b inputBuffer
	waitAfter := func(burst int) int {
		b.reserve(burst)
		b.from, b.to = burst, burst
		return len(b.reserveForWait())
	}
	for i := 1; i < busyBursts; i++ {
		if got := waitAfter(5000); got != waitBuffer {
			t.Fatalf("waits in %d bytes after %d large bursts", got, i)
		}
	}
	if got := waitAfter(5000); got != minInputBuffer {
		t.Errorf("a busy link waits in %d bytes", got)
	}
	if got := waitAfter(2); got != waitBuffer || b.pooled != nil {
		t.Errorf("waits in %d bytes after a keepalive; holds pooled memory: %t", got, b.pooled != nil)
	}
}

func TestTakeIfFilledBy(t *testing.T) {
	const size = 40 << 10
	for name, test := range map[string]struct {
		frame func(message []byte) []byte
		taken bool
	}{
		"the only frame":        {func(m []byte) []byte { return m[10:] }, true},
		"another frame follows": {func(m []byte) []byte { return m[:size-10] }, false},
		"half of the buffer":    {func(m []byte) []byte { return m[size/2:] }, false},
		"other memory":          {bytes.Clone, false},
	} {
		var b inputBuffer
		space := b.reserve(size)
		b.from = size
		b.to = size + copy(space[size:], "next")
		taken := b.takeIfFilledBy(test.frame(space[:size]))
		clear(taken)
		if unread := string(b.buf[b.from:b.to]); (taken != nil) != test.taken || unread != "next" {
			t.Errorf("%s: taken = %t and %q is unread, want %t and %q", name, taken != nil, unread, test.taken, "next")
		}
	}
}
