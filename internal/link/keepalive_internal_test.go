package link

import (
	"testing"
	"time"
)

// TestKeepalive follows a keepalive through times in seconds: interval 15, timeout 10.
func TestKeepalive(t *testing.T) {
	tests := map[string][]step{
		"traffic":           {{now: 15, lastAlive: 14, want: keepWaiting, next: 14}, {now: 29, lastAlive: 29, want: keepWaiting, next: 15}},
		"ping is answered":  {{now: 15, want: sendPing, next: 10}, {now: 25, lastAlive: 16, wrote: 15, want: keepWaiting, next: 6}, {now: 31, lastAlive: 16, want: sendPing, next: 10}},
		"answer at once":    {{now: 15, want: sendPing, next: 10}, {now: 25, lastAlive: 15, wrote: 15, want: keepWaiting, next: 5}},
		"no answer":         {{now: 15, want: sendPing, next: 10}, {now: 25, wrote: 15, want: declareDead}},
		"ping was late":     {{now: 15, want: sendPing, next: 10}, {now: 25, wrote: 20, want: keepWaiting, next: 5}, {now: 30, want: declareDead}},
		"ping is stuck":     {{now: 15, want: sendPing, next: 10}, {now: 25, want: keepWaiting, next: 10}, {now: 35, wrote: 26, want: keepWaiting, next: 1}},
		"we stood still":    {{now: 15, want: sendPing, next: 10}, {now: 90, wrote: 15, want: sendPing, next: 10}, {now: 100, wrote: 90, want: declareDead}},
		"asleep, then life": {{now: 15, want: sendPing, next: 10}, {now: 90, wrote: 15, want: sendPing, next: 10}, {now: 100, wrote: 90, lastAlive: 91, want: keepWaiting, next: 6}},
	}
	for name, steps := range tests {
		t.Run(name, func(t *testing.T) { follow(t, 10*time.Second, steps) })
	}
	// Routers drop idle connections, however long the ping timeout is.
	t.Run("pings while the peer may be silent", func(t *testing.T) {
		follow(t, 40*time.Second, []step{
			{now: 15, want: sendPing, next: 15},
			{now: 30, wrote: 15, want: sendPing, next: 15},
			{now: 45, wrote: 30, want: sendPing, next: 10},
			{now: 55, wrote: 45, want: declareDead},
		})
	})
}

// step is a check of a keepalive, in seconds.
type step struct {
	now, lastAlive int
	wrote          int // when a ping was written, before the check; 0: no ping
	want           keepaliveAction
	next           int
}

func follow(t *testing.T, timeout time.Duration, steps []step) {
	t.Helper()
	k := keepalive{interval: 15 * time.Second, timeout: timeout}
	for i, s := range steps {
		if s.wrote > 0 {
			k.beforePingWrite(time.Duration(s.wrote) * time.Second)
			k.afterPingWrite(time.Duration(s.wrote) * time.Second)
		}
		v, next := k.check(time.Duration(s.now)*time.Second, time.Duration(s.lastAlive)*time.Second)
		if v != s.want || next != time.Duration(s.next)*time.Second {
			t.Fatalf("step %d at %ds: got action %d, next in %v; want %d, %ds", i, s.now, v, next, s.want, s.next)
		}
	}
}
