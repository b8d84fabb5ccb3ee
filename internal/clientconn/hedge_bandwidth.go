package clientconn

import "time"

const (
	// peakWindow is the period over which the peak rate of a link is measured.
	peakWindow = 500 * time.Millisecond

	// minContention is how long two links must have carried the same response before their rates are compared.
	minContention = time.Second

	// Two links count as sharing a bottleneck if together they receive at most maxSharedRate times the peak rate of either, and
	// the recovered one at least minRecoveredRate times that rate. A slower one adds too little to the total to tell.
	maxSharedRate    = 1.25
	minRecoveredRate = 0.35
)

// A bandwidthMeter finds out whether a silent link and the next one share a bottleneck. Only then does a second copy of a
// response delay the first. On separate paths, either copy may turn out to be the faster one.
type bandwidthMeter struct {
	first, next *clientLink
	window      []receivedBytes // the samples of the latest peakWindow
	peak        float64         // of either link, in bytes per second
	contention  receivedBytes   // the sample at which both links first carried the same response; zero until then
}

// receivedBytes is a sample of both links.
type receivedBytes struct {
	at          time.Time
	first, next int64
}

// ratesSince returns the bytes per second of both links.
func (b receivedBytes) ratesSince(earlier receivedBytes) (first, next float64) {
	seconds := b.at.Sub(earlier.at).Seconds()
	return float64(b.first-earlier.first) / seconds, float64(b.next-earlier.next) / seconds
}

// sample reads the counters of both links. It starts over if the client has a new link.
func (m *bandwidthMeter) sample() {
	if next := m.first.conn.current.Load(); next != m.next {
		*m = bandwidthMeter{first: m.first, next: next}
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

// delays reports whether the first attempt of h would receive its response sooner without h than either does with it.
func (m *bandwidthMeter) delays(h *hedge) bool {
	firstRemaining, remaining := float64(h.firstRemaining.Load()), float64(h.remaining.Load())
	if firstRemaining == 0 || remaining == 0 || h.sentOn.Load() != m.next {
		return false
	}
	now := m.window[len(m.window)-1]
	if m.contention.at.IsZero() {
		m.contention = now
	}
	if now.at.Sub(m.contention.at) < minContention {
		return false
	}
	first, next := now.ratesSince(m.contention)
	isShared := first+next <= maxSharedRate*m.peak && first >= minRecoveredRate*m.peak
	return isShared && firstRemaining*next < remaining*(first+next)
}
