package rpcerr

// MaxCrashes is how many workers may crash during the attempts of one call, in the whole cluster. One says little, because
// a worker takes all its calls with it.
const MaxCrashes = 2

// CrashesOf returns the number of workers that crashed during the attempts that ended with err.
func CrashesOf(err error) int {
	e := From(err)
	if e.Executed == ExecutedYes { // a function's own error may have any details
		return 0
	}
	n, _ := e.Details[DetailCrashes].(int64)
	return int(min(max(n, 0), MaxCrashes))
}

// WithCrashes returns a copy of e that reports n crashed workers.
func (e *Error) WithCrashes(n int) *Error { return e.WithDetail(DetailCrashes, int64(n)) }

// FatalCallError returns the error of a call that has reached MaxCrashes. Neither nodes nor clients retry
// its code, and gateways do not present it as temporary.
func FatalCallError() *Error {
	return New(Internal, ExecutedMaybe,
		"%d workers crashed while running this call, so it is not retried; it is the likely cause, "+
			"unless other calls or something outside ended them; check its arguments and the nodes' logs",
		MaxCrashes).WithCrashes(MaxCrashes)
}
