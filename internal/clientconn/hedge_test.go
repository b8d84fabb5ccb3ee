package clientconn

import (
	"testing"
	"time"
)

func TestUnsentHedgeIsUnneededAfterARecovery(t *testing.T) {
	if !new(silence).isUnneeded(new(hedge)) {
		t.Error("a hedge that is still waiting for a link outlasts the recovery of the first link")
	}
}

// In each case, two links have carried half of the peak rate each for two seconds, as they do on a shared bottleneck.
func TestOnlyCompetingDownloadsDelayEachOther(t *testing.T) {
	const rate, size = 400_000, 6_000_000
	next := new(clientLink)
	for _, test := range []struct {
		name                      string
		sentOn                    *clientLink
		firstRemaining, remaining int64
		want                      bool
	}{
		{"first attempt ahead", next, size/2 - rate, size - rate, true},
		{"hedge far ahead", next, size - rate, rate, false},
		{"first response not arriving", next, 0, size - rate, false},
		{"second response not arriving", next, size/2 - rate, 0, false},
		{"hedge on an earlier link", new(clientLink), size/2 - rate, size - rate, false},
	} {
		start := receivedBytes{at: time.Now()}
		meter := bandwidthMeter{next: next, peak: rate, window: []receivedBytes{{start.at.Add(2 * time.Second), rate, rate}}}
		h := &hedge{contention: contention{start, test.firstRemaining + rate, test.remaining + rate}}
		h.sentOn.Store(test.sentOn)
		h.firstRemaining.Store(test.firstRemaining)
		h.remaining.Store(test.remaining)
		if got := meter.delays(h); got != test.want {
			t.Errorf("%s: delays = %v, want %v", test.name, got, test.want)
		}
	}
}

// The time before the hedge's response would lower its rate, and make it look slowed by the first attempt.
func TestContentionStartsWhenBothResponsesArrive(t *testing.T) {
	meter := bandwidthMeter{window: []receivedBytes{{at: time.Now()}}}
	h := new(hedge)
	h.firstRemaining.Store(1000)
	if meter.delays(h); !h.contention.at.IsZero() {
		t.Error("the contention has started with only one response")
	}
	h.remaining.Store(1000)
	if meter.delays(h); h.contention.at.IsZero() {
		t.Error("the contention has not started with both responses")
	}
}
