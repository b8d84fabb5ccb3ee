package admission

import "time"

// A forecast predicts the size and duration of one client's calls of one function. Each call reserves the predicted
// size, so a lower forecast lets more calls run at once.
//
// A large result raises the forecast immediately. The forecast falls only at the end of a round, which is a group of
// concurrent calls (see account), and never below the round's largest result. Lowering it per result would let the
// quick small results of a function release the budget that its slow large results need.
//
// A round times out if it takes far longer than the large results did. Its calls may be long polls, or may wait for
// calls that have not started, so the forecast must not hold back other calls indefinitely.
type forecast struct {
	estimate
	source source

	// These fields describe the current round.
	hasResult bool          // some call has returned a result, of any size
	largest   estimate      // the maximum size and duration of the large results
	longest   time.Duration // the maximum duration of all results, including small ones
}

// A source is what a forecast is based on.
type source uint8

const (
	// guess means that the function has had no result on this node.
	guess source = iota
	// otherClients means the node's estimate. The client's own results replace it after one round, so that one client's
	// results do not throttle another client.
	otherClients
	// ownResults means the earlier calls of this client.
	ownResults
)

const (
	// guessedSize is assumed until a function's first result, because a burst of calls could otherwise exceed any
	// limit. The guess is seldom right, so its round lasts only guessedTimeout.
	guessedSize    = 4 << 20
	guessedTimeout = 100 * time.Millisecond
	// minFirstCalls is the number of guessed results that must fit the node's budget. A small budget lowers the guess.
	minFirstCalls = 4

	minRoundTimeout = time.Second

	// roundDecay divides the predicted size after an ordinary round.
	roundDecay = 2
	// timeoutDecay divides the predicted size after a round that timed out with no result.
	timeoutDecay = 8

	// A result is quick if it came quickRound times sooner than large results do, and within maxQuick. A round of quick
	// results may have ended before the slow calls of the same burst arrived, so it barely lowers the forecast. A
	// forecast outlasts dozens of quick rounds, and maxQuick keeps them from adding up to a long delay.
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

// observe adds a result to the current round. A large result that exceeds the forecast raises it at once.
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

// endRound lowers the forecast, though not below the round's largest result, and clears the round's results.
func (f *forecast) endRound(timedOut bool) {
	newSource := ownResults
	switch {
	case !timedOut && f.wasQuick():
		// A quick round is too little evidence to replace the source.
		f.estimate = f.afterQuick()
		newSource = f.source
	case f.source != ownResults && (f.hasResult || timedOut):
		// The client's own round replaces a guess or the node's estimate entirely.
		f.estimate = estimate{}
	case timedOut && !f.hasResult:
		// The running calls may be waiting for the delayed calls, so let many more start.
		f.size /= timeoutDecay
	case f.largest.size > 0:
		f.size /= roundDecay
		f.elapsed /= roundDecay
	default:
		// Without a large result, the round does not show how long large results take.
		f.size /= roundDecay
	}
	*f = forecast{estimate: f.max(f.largest), source: newSource}
}

// fade lowers an estimated maximum by an eighth. It is the response to weak evidence that the estimate is too high.
func fade[T ~int64](x T) T { return x - x/8 }
