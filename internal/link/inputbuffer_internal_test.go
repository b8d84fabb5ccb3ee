package link

import "testing"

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
	if got := waitAfter(5000); got != maxInputBuffer {
		t.Errorf("a busy link waits in %d bytes", got)
	}
	if got := waitAfter(2); got != waitBuffer || b.pooled != nil {
		t.Errorf("waits in %d bytes after a keepalive; holds pooled memory: %t", got, b.pooled != nil)
	}
}
