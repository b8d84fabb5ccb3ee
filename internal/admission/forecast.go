package admission

import "time"

// A forecast predicts the results of one client's calls of one function.
//
// It is revised once per round of concurrent calls, from the largest result of the round. Revising it per result would
// let the quick small results of a function release the budget that its slow large ones need.
//
// A round that takes far longer than the large results did times out. Its calls may be long polls, or wait for calls
// that have not started, so the forecast must not hold back others indefinitely.
type forecast struct {
	estimate
	source source

	// The results of this round.
	hasResult bool
	largest   estimate
	longest   time.Duration // also of the small ones
}

// A source is what a forecast is based on.
type source uint8

const (
	guess        source = iota // nothing: the function has had no result
	otherClients               // replaced after one round, so that one client's results do not throttle another
	ownResults
)

const (
	// Before a function's first result, a burst of calls could exceed any limit. The guess is seldom right, so its
	// round is short.
	guessedSize    = 4 << 20
	guessedTimeout = 100 * time.Millisecond
	minFirstCalls  = 4 // that start at once, however small the budget

	minRoundTimeout = time.Second

	// The size is divided by these after a round of smaller results, and after one that timed out with none.
	roundDecay   = 2
	timeoutDecay = 8

	// A round that is this many times quicker than the large results may have ended before their calls arrived. A forecast
	// outlasts dozens of those, so maxQuick keeps them from adding up to a long delay.
	quickRound = 16
	maxQuick   = 20 * time.Millisecond
)

// timeout returns how long a round may last after its latest call has started.
func (f *forecast) timeout() time.Duration {
	if f.source == guess {
		return guessedTimeout
	}
	return max(2*f.elapsed, minRoundTimeout)
}

// observe adds a result to the round. A larger one takes effect at once.
func (f *forecast) observe(result estimate, large bool) {
	f.hasResult = true
	f.longest = max(f.longest, result.elapsed)
	if large {
		f.largest = f.largest.max(result)
		f.estimate = f.max(result)
	}
}

// wasQuick reports whether the round had only small results, which came much sooner than large ones do.
func (f *forecast) wasQuick() bool {
	return f.hasResult && f.largest.size == 0 && f.isQuick(f.longest)
}

// endRound revises the forecast.
func (f *forecast) endRound(timedOut bool) {
	from := ownResults
	switch {
	case !timedOut && f.wasQuick():
		f.estimate = f.afterQuick()
		from = f.source
	case f.source != ownResults && (f.hasResult || timedOut):
		f.estimate = estimate{}
	case timedOut && !f.hasResult:
		f.size /= timeoutDecay
	case f.largest.size > 0:
		f.size /= roundDecay
		f.elapsed /= roundDecay
	default:
		f.size /= roundDecay
	}
	*f = forecast{estimate: f.max(f.largest), source: from}
}

// fade returns what is left of a maximum after weak evidence that it is too high.
func fade[T ~int64](x T) T { return x - x/8 }
