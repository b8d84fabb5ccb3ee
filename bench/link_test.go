package main

import (
	"testing"
	"time"
)

func TestBottleneck(t *testing.T) {
	const ms = time.Millisecond
	start := time.Now()
	b := bottleneck{link: link{roundTrip: 30 * ms, megabits: 8}} // 1,000 bytes take 1 ms
	for _, row := range []struct {
		name    string
		sent    time.Duration
		bytes   int
		arrival time.Duration // 0 if the packet is dropped
	}{
		{"idle link", 0, 1000, 16 * ms},
		{"behind another packet", 0, 99_000, 115 * ms},
		{"last in the queue", 0, 1000, 116 * ms},
		{"full queue", 0, 1000, 0},
		{"a dropped packet takes no bandwidth", 1 * ms, 1000, 117 * ms},
		{"idle time earns no credit", 1000 * ms, 2000, 1017 * ms},
	} {
		arrival, ok := b.admit(start.Add(row.sent), row.bytes)
		var got time.Duration
		if ok {
			got = arrival.Sub(start)
		}
		if got != row.arrival {
			t.Errorf("%s: arrives at %v, want %v", row.name, got, row.arrival)
		}
	}
}
