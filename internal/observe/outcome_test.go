package observe_test

import (
	"testing"

	"github.com/mpreg/mpreg/internal/observe"
	"github.com/mpreg/mpreg/internal/rpcerr"
)

// TestClassify has a code for each combination of the traits that matter.
func TestClassify(t *testing.T) {
	type classes struct {
		notStarted, returned observe.Outcome
		isRejection          bool
	}
	for code, want := range map[rpcerr.Code]classes{
		rpcerr.NotFound:             {observe.Fault, observe.Answer, false},
		rpcerr.Unavailable:          {observe.Fault, observe.Fault, false},
		rpcerr.DeadlineExceeded:     {observe.Fault, observe.Fault, false},
		rpcerr.ResourceExhausted:    {observe.Fault, observe.Fault, true},
		rpcerr.PermissionDenied:     {observe.Error, observe.Answer, true},
		rpcerr.Canceled:             {observe.Error, observe.Error, false},
		rpcerr.Failed:               {observe.Error, observe.Error, true},
		rpcerr.FirstApplicationCode: {observe.Answer, observe.Answer, true},
	} {
		got := classes{
			observe.Classify(code, rpcerr.ExecutedNo), observe.Classify(code, rpcerr.ExecutedYes),
			observe.IsRejection(code, rpcerr.ExecutedNo),
		}
		if got != want {
			t.Errorf("%s: got %+v, want %+v", code.String(), got, want)
		}
	}
}
