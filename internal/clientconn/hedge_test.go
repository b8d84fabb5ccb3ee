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

// Both responses have 5 MB to go on a link of 1 MB/s, so that each needs about 10 s with an equal share.
func TestHedgeIsKeptIfCancelingItMayCostTheCall(t *testing.T) {
	const rate, remaining = 1_000_000, 5_000_000
	for _, test := range []struct {
		name       string
		firstShare float64
		timeLeft   time.Duration // 0 without a deadline
		canceled   bool
	}{
		{"no deadline", 0.5, 0, true},
		{"neither copy in time", 0.5, 8 * time.Second, true},
		{"both copies in time", 0.5, 12 * time.Second, false},
		{"no time to notice a second fault", 0.5, 24 * time.Second, false},
		{"time for a second fault", 0.5, 30 * time.Second, true},
		{"unequal shares", 0.4, 0, false},
		{"unequal shares, only the hedge in time", 0.4, 10 * time.Second, false},
		{"unequal shares, neither copy in time", 0.4, 7 * time.Second, true},
	} {
		start := receivedBytes{at: time.Now()}
		first := int64(2 * rate * test.firstShare)
		now := receivedBytes{start.at.Add(2 * time.Second), first, 2*rate - first}
		meter := bandwidthMeter{peak: rate, window: []receivedBytes{now}}
		h := &hedge{contention: contention{start, remaining + now.first, remaining + now.next}}
		if test.timeLeft > 0 {
			h.deadline = now.at.Add(test.timeLeft)
		}
		h.firstRemaining.Store(remaining)
		h.remaining.Store(remaining)
		if got := meter.delays(h); got != test.canceled {
			t.Errorf("%s: delays = %v, want %v", test.name, got, test.canceled)
		}
	}
}

// The next link is faster, but half of it goes to a response that may end soon.
func TestHedgeBesideAnotherResponseIsKeptIfItsLinkIsFastEnough(t *testing.T) {
	start := receivedBytes{at: time.Now()}
	now := receivedBytes{start.at.Add(2 * time.Second), 800_000, 1_200_000}
	meter := bandwidthMeter{peak: 1_000_000, window: []receivedBytes{now}}
	const justEnough = 9950 * time.Millisecond // if the hedge's next chunk is almost complete
	for timeLeft, canceled := range map[time.Duration]bool{9 * time.Second: true, justEnough: false, 11 * time.Second: false} {
		h := &hedge{deadline: now.at.Add(timeLeft), contention: contention{start, 6_400_000, 6_600_000}}
		h.firstRemaining.Store(6_000_000)
		h.remaining.Store(6_000_000)
		if got := meter.delays(h); got != canceled {
			t.Errorf("with %v left, delays = %v, want %v", timeLeft, got, canceled)
		}
	}
}

// Neither link has been alone since the silence, and each has half of the earlier rate. Either response needs about 10 s more.
func TestRateBeforeTheSilenceIsWeakEvidence(t *testing.T) {
	const rate, remaining = 1_000_000, 5_000_000
	for name, test := range map[string]struct {
		seconds, resumed int64         // of the contention, and the bytes of the first link before it
		timeLeft         time.Duration // 0 without a deadline
		canceled         bool
	}{
		"no deadline":           {seconds: 4, canceled: true},
		"still ramping up":      {seconds: 3},
		"neither copy in time":  {seconds: 4, timeLeft: 8 * time.Second},
		"TCP has buffered data": {seconds: 4, resumed: 600_000, canceled: true},
		"the first was alone":   {seconds: 4, resumed: rate},
	} {
		start := receivedBytes{at: time.Now(), first: test.resumed}
		each := test.seconds * rate / 2
		now := receivedBytes{start.at.Add(time.Duration(test.seconds) * time.Second), start.first + each, each}
		meter := bandwidthMeter{peak: rate / 2, window: []receivedBytes{now}}
		h := &hedge{earlierRate: rate, contention: contention{start, remaining + each, remaining + each}}
		if test.timeLeft > 0 {
			h.deadline = now.at.Add(test.timeLeft)
		}
		h.firstRemaining.Store(remaining)
		h.remaining.Store(remaining)
		if got := meter.delays(h); got != test.canceled {
			t.Errorf("%s: delays = %v, want %v", name, got, test.canceled)
		}
	}
}

func TestEarlierRateCoversOnlyTheRequest(t *testing.T) {
	meter := bandwidthMeter{before: 9_000_000}
	rt := &RoundTrip{sentAt: time.Now(), received: 1_000_000}
	for period, want := range map[time.Duration]float64{4 * time.Second: 2_000_000, peakWindow - 1: 0} {
		if got := meter.earlierRate(rt, rt.sentAt.Add(period)); got != want {
			t.Errorf("over %v: got %v bytes per second, want %v", period, got, want)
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
