package observe

import "github.com/mpreg/mpreg/internal/rpcerr"

// An Outcome is what an unsuccessful call means for the health of its function.
type Outcome int

const (
	// Answer is an error that the function has chosen as its response, such as a cache miss. It is never a problem.
	Answer Outcome = iota

	// Error may or may not be a problem: errors.New serves for both an unknown user and a broken database.
	Error

	// Fault is an error that a healthy system does not have, such as a panic or a timeout.
	Fault

	// Canceled is a call that its caller has abandoned before the deadline.
	Canceled

	outcomeCount
)

// Outcomes counts calls by their [Outcome].
type Outcomes [outcomeCount]int64

// OutcomeOf returns the outcome of a call that has ended with e, and was not canceled.
func OutcomeOf(e *rpcerr.Error) Outcome {
	if e.ShardMoved() { // keys move whenever a healthy cluster grows
		return Answer
	}
	return Classify(e.Code, e.ExecutedAtSource())
}

// Classify is like [OutcomeOf] for an error whose details are unknown.
func Classify(code rpcerr.Code, executed rpcerr.Executed) Outcome {
	switch started := executed != rpcerr.ExecutedNo; {
	case code.Has(rpcerr.Fault), code.Has(rpcerr.Unserved) && !started: // what is missing is a provider, and not a record
		return Fault
	case code.Has(rpcerr.Answer) && started, code >= rpcerr.FirstApplicationCode:
		return Answer
	}
	return Error // also if a node has rejected the call, perhaps because of a wrong version or rule
}

// IsRejection reports whether an error means that a limit, a rule or its arguments kept a call from starting.
func IsRejection(code rpcerr.Code, executed rpcerr.Executed) bool {
	return !code.Has(rpcerr.Interruption|rpcerr.Unserved) && executed == rpcerr.ExecutedNo
}
