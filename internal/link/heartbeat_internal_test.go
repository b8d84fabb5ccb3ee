package link

import (
	"slices"
	"testing"
	"time"
)

func TestHeartbeatDue(t *testing.T) {
	const write = -1
	for name, test := range map[string]struct {
		events []int // arrivals in ms, or writes
		want   []int
	}{
		"upload":             {[]int{100, 400, 700, write, 900, 1300, 1400, write}, []int{700, 1400}},
		"calls":              {[]int{100, write, 700, write, 1500, write}, nil},
		"lone messages":      {[]int{1000, 5000, 20_000}, nil},
		"no new input":       {[]int{100, write, 100, 700}, nil},
		"peer's heartbeats":  {[]int{100, 700, write, 1300, 1900, write}, []int{700, 1900}},
		"pause in the input": {[]int{100, 3000, 3400, 3500}, []int{3500}},
	} {
		var h heartbeat
		var got []int
		for _, ms := range test.events {
			if ms == write {
				h.sent.Store(true)
			} else if h.due(time.Duration(ms) * time.Millisecond) {
				got = append(got, ms)
			}
		}
		if !slices.Equal(got, test.want) {
			t.Errorf("%s: heartbeats at %v ms, want %v", name, got, test.want)
		}
	}
}
