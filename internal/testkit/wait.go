package testkit

import (
	"context"
	"testing"
	"time"
)

// Patience bounds each wait for other goroutines, so that a test ends if
// something never happens. It is longer than any stall of the machine.
const Patience = time.Minute

// Eventually waits for a condition that other goroutines make true.
func Eventually(t testing.TB, what string, ok func() bool) {
	t.Helper()
	Poll(t, what, time.Millisecond, Patience, ok)
}

// Poll is [Eventually] for a condition that is expensive to check, or that takes longer than [Patience] to hold.
func Poll(t testing.TB, what string, interval, timeout time.Duration, ok func() bool) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), timeout)
	defer cancel()
	tick := time.NewTicker(interval)
	defer tick.Stop()
	for !ok() {
		select {
		case <-tick.C:
		case <-ctx.Done():
			t.Fatalf("timed out waiting for: %s", what)
		}
	}
}

// Within returns the next value of c, which must come in time.
func Within[T any](t testing.TB, what string, c <-chan T) T {
	t.Helper()
	timeout := time.NewTimer(Patience)
	defer timeout.Stop()
	select {
	case v, ok := <-c:
		if !ok {
			t.Fatalf("channel closed waiting for: %s", what)
		}
		return v
	case <-timeout.C:
		t.Fatalf("timed out waiting for: %s", what)
		panic("unreachable")
	}
}

// Outcome is the result of a call.
type Outcome[T any] struct {
	Value T
	Err   error
}

// Later makes a call in another goroutine. Its outcome can be left unread.
func Later[T any](call func() (T, error)) <-chan Outcome[T] {
	c := make(chan Outcome[T], 1)
	go func() {
		v, err := call()
		c <- Outcome[T]{v, err}
	}()
	return c
}

// Pass lets time pass in a synctest bubble. It panics outside of one, where it would be a sleep whose
// effect depends on the load of the machine.
func Pass(d time.Duration) {
	if !inBubble() {
		panic("testkit.Pass outside a synctest bubble: wait for a condition instead")
	}
	Delay(d)
}

// Delay sleeps, also outside a synctest bubble. It shapes the workload of a test that needs real processes or sockets:
// the duration of a function, the pause between two calls, or the latency of a network. Never use it to wait for
// something to happen, because a busy machine makes any delay too short. [Eventually] does that.
func Delay(d time.Duration) {
	<-time.After(d)
}

// inBubble relies on the fake clock having no monotonic reading, which Round would remove.
func inBubble() bool {
	now := time.Now()
	return now == now.Round(0) //nolint:staticcheck // Equal ignores the difference
}

// Must ends the test if there is an error.
func Must(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
