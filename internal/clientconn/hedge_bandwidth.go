package clientconn

import (
	"math"
	"time"

	"github.com/mpreg/mpreg/internal/link"
)

const (
	// peakWindow is the period over which the peak rate of a link is measured.
	peakWindow = 500 * time.Millisecond

	// minContention is how long two links must have carried the same response before their rates are compared.
	minContention = time.Second

	// rampUpTime replaces minContention if both links have just begun, because TCP takes a while to reach their full rates.
	rampUpTime = 4 * time.Second

	// Two links count as sharing a bottleneck if their rates meet these bounds, as multiples of the peak rate of either.
	maxSharedRate    = 1.25 // of both together
	minRecoveredRate = 0.35 // a slower link adds too little to the total to tell
	maxNextRate      = 0.7  // it must have slowed clearly, because TCP's recovery from a loss inflates the peak

	// maxImbalance is how many times faster the next link may be while both still seem to get equal shares.
	maxImbalance = 1.15
)

// A bandwidthMeter finds out whether a silent link and the next one share a bottleneck. Only then does a second copy of a
// response delay the first. On separate paths, either copy may turn out to be the faster one.
type bandwidthMeter struct {
	first, next *clientLink
	before      int64           // what the first link had received before its silence
	window      []receivedBytes // the samples of the latest peakWindow
	peak        float64         // of either link, in bytes per second
}

// receivedBytes is a sample of both links.
type receivedBytes struct {
	at          time.Time
	first, next int64
}

// A contention is the state of a request when the responses of both its attempts were first seen arriving.
type contention struct {
	receivedBytes
	firstRemaining, remaining int64
}

// ratesSince returns the bytes per second of both links.
func (b receivedBytes) ratesSince(earlier receivedBytes) (first, next float64) {
	seconds := b.at.Sub(earlier.at).Seconds()
	return float64(b.first-earlier.first) / seconds, float64(b.next-earlier.next) / seconds
}

// sample reads the counters of both links. It starts over if the client has a new link.
func (m *bandwidthMeter) sample() {
	if next := m.first.conn.current.Load(); next != m.next {
		*m = bandwidthMeter{first: m.first, next: next, before: m.before}
	}
	if m.next == nil {
		return
	}
	now := receivedBytes{at: time.Now(), first: m.first.Link.BytesReceived(), next: m.next.Link.BytesReceived()}
	m.window = append(m.window, now)
	for ; now.at.Sub(m.window[0].at) >= peakWindow; m.window = m.window[1:] {
		first, next := now.ratesSince(m.window[0])
		m.peak = max(m.peak, first, next)
	}
}

// sharesPeak reports whether the rates of the two links are parts of a peak rate that one of them had alone.
func sharesPeak(first, next, peak float64) bool {
	return first+next <= maxSharedRate*peak && first >= minRecoveredRate*peak && next <= maxNextRate*peak
}

// earlierRate returns the bytes per second that a silent link has received since rt was sent, up to its last input. That
// includes the function's run, so it may be far too low, which only keeps a hedge. It is 0 if the period was too short.
func (m *bandwidthMeter) earlierRate(rt *RoundTrip, lastInput time.Time) float64 {
	period := lastInput.Sub(rt.sentAt)
	if period < peakWindow {
		return 0
	}
	return float64(m.before-rt.received) / period.Seconds()
}

// seemsShared reports whether two links that began together, so that neither has been measured alone, share the rate that the
// first had before its silence. That is weaker evidence than a peak, because the path may have changed.
func (m *bandwidthMeter) seemsShared(h *hedge, now receivedBytes) bool {
	start := h.contention.receivedBytes
	first, next := now.ratesSince(start)
	maxLead := (first+next)*peakWindow.Seconds() + link.LargeMessage // a response shows only after its first chunk
	resumed := start.first - m.before - link.LargeMessage            // without what TCP has buffered during the silence
	beganTogether := float64(max(resumed, start.next)) <= maxLead
	return beganTogether && now.at.Sub(start.at) >= rampUpTime && sharesPeak(first, next, h.earlierRate)
}

// delays reports whether the first attempt of h would receive its response sooner without h than either does with it, and
// whether that is worth the risk of canceling h.
func (m *bandwidthMeter) delays(h *hedge) bool {
	firstRemaining, remaining := h.firstRemaining.Load(), h.remaining.Load()
	if firstRemaining == 0 || remaining == 0 || h.sentOn.Load() != m.next {
		return false
	}
	now, start := m.window[len(m.window)-1], &h.contention
	if start.at.IsZero() {
		*start = contention{now, firstRemaining, remaining}
	}
	if now.at.Sub(start.at) < minContention {
		return false
	}
	first, next := now.ratesSince(start.receivedBytes)
	isShared := sharesPeak(first, next, m.peak)
	if !isShared && !m.seemsShared(h, now) {
		return false
	}
	// These are the rates of the two responses. Their links may carry others too.
	seconds := now.at.Sub(start.at).Seconds()
	firstRate := float64(start.firstRemaining-firstRemaining) / seconds
	rate := float64(start.remaining-remaining+link.LargeMessage) / seconds // the next chunk may be almost complete
	firstSeconds, hedgeSeconds := float64(firstRemaining)/firstRate, float64(remaining)/rate
	isFasterAlone := firstSeconds*first/(first+next) < hedgeSeconds // the first attempt would keep its share of its link
	if !isFasterAlone {
		return false
	}
	secondsLeft := math.Inf(1)
	if !h.deadline.IsZero() {
		secondsLeft = h.deadline.Sub(now.at).Seconds()
	}
	// A smaller share suggests that the first path has a limit of its own. Canceling is then riskier, so assume that the other
	// responses on the next link end soon, and that the hedge's next chunk is almost complete.
	hasEqualShares := next <= maxImbalance*first
	if !hasEqualShares {
		hedgeSeconds = min(hedgeSeconds, float64(remaining-link.LargeMessage)/next)
	}
	if secondsLeft < min(firstSeconds, hedgeSeconds) {
		return isShared // with both copies, the call would fail, unless the paths are separate and one gets faster
	}
	// Canceling can now only save time, so it must not cost the call. The first link may fail again just before the end, so that
	// a new hedge has to download everything.
	worstSeconds := firstSeconds + maxSilence.Seconds() + float64(start.remaining)/rate
	return hasEqualShares && worstSeconds < secondsLeft
}
