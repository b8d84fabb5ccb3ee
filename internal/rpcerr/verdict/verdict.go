// Package verdict classifies the end of an attempt. Health, retries and their budgets all go by it, for nodes and workers alike.
package verdict

import "github.com/mpreg/mpreg/internal/rpcerr"

// A Verdict says why an attempt has ended.
type Verdict uint8

// The verdicts. From Overloaded on, the function has not started, unless an earlier attempt has and the error says so.
const (
	Succeeded   Verdict = iota
	Failed              // the function, or a hook before it, has returned an error or panicked
	Interrupted         // it has timed out, or was canceled
	Lost                // its node or worker went away, and it may have run
	Overloaded          // a limit on load has rejected it
	Declined            // its node or worker is unreachable or draining
	Restarting          // its worker is being started again
	Withdrawn           // its node no longer provides the function
	Mismatched          // the arguments do not match the function's signature
	LacksInput          // an intermediate result that it needs is lost
)

// Of returns the verdict on an attempt that has ended with err, which may be nil.
func Of(err error) Verdict {
	if err == nil {
		return Succeeded
	}
	e := rpcerr.From(err)
	switch {
	case e.Code.Has(rpcerr.Interruption):
		return Interrupted
	case e.Executed == rpcerr.ExecutedYes:
		return Failed
	case e.Details[rpcerr.DetailLostResult] != nil:
		return LacksInput
	case e.Code == rpcerr.ResourceExhausted && rpcerr.IsLoadLimit(e.Limit()):
		return Overloaded
	case rpcerr.IsLost(e):
		return Lost
	case e.Executed != rpcerr.ExecutedNo:
		return Failed
	case rpcerr.IsRestarting(e):
		return Restarting
	case e.LacksProvider(), e.Code == rpcerr.NotFound: // as workers and the previous release say
		return Withdrawn
	case e.Code == rpcerr.Unavailable:
		return Declined
	case e.Code == rpcerr.InvalidArgument:
		return Mismatched
	}
	return Failed
}

// IsUnserved reports whether the attempt did not start for lack of a provider, which may still appear.
func (v Verdict) IsUnserved() bool { return v == Declined || v == Restarting || v == Withdrawn }
