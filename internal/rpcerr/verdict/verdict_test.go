package verdict

import (
	"errors"
	"testing"

	"github.com/mpreg/mpreg/internal/rpcerr"
)

func TestOf(t *testing.T) {
	const yes, no, maybe = rpcerr.ExecutedYes, rpcerr.ExecutedNo, rpcerr.ExecutedMaybe
	gone := rpcerr.New(rpcerr.Unavailable, no, "gone")
	for _, row := range []struct {
		err  error
		want Verdict
	}{
		{nil, Succeeded},
		{rpcerr.New(rpcerr.Failed, yes, "boom"), Failed},
		{rpcerr.New(2001, yes, "its own"), Failed},
		{errors.New("not an Error"), Failed},
		{rpcerr.New(rpcerr.Internal, yes, "a panic"), Failed},
		{rpcerr.New(rpcerr.Unavailable, yes, "what the function says of others"), Failed},
		{rpcerr.New(rpcerr.ResourceExhausted, yes, "the function's disk is full"), Failed},
		{rpcerr.New(rpcerr.NotFound, yes, "no such row"), Failed},
		{rpcerr.New(rpcerr.InvalidArgument, yes, "no such user"), Failed},
		{rpcerr.New(rpcerr.PermissionDenied, no, "an authorizer says no"), Failed},
		{rpcerr.New(rpcerr.ResourceExhausted, no, "an interceptor's rate limit"), Failed},
		{rpcerr.InFlightError("result_bytes", 1, ""), Failed},
		{rpcerr.InFlightError("in_flight", 1, ""), Overloaded},
		{rpcerr.InFlightError("in_flight", 1, "of a nested call").WithExecuted(yes), Failed},
		{rpcerr.New(rpcerr.NotFound, maybe, "withdrawn after an earlier attempt"), Failed},
		{rpcerr.New(rpcerr.Canceled, maybe, "a hedge that lost"), Interrupted},
		{rpcerr.New(rpcerr.DeadlineExceeded, yes, "slow"), Interrupted},
		{rpcerr.New(rpcerr.Unavailable, maybe, "link lost"), Lost},
		{gone, Declined},
		{gone.WithDetail(rpcerr.DetailRestarting, true), Restarting},
		{gone.WithDetail(rpcerr.DetailLostResult, "a"), LacksInput},
		{rpcerr.New(rpcerr.NotFound, no, "not mine"), Withdrawn},
		{rpcerr.New(rpcerr.InvalidArgument, no, "want a number"), Mismatched},
	} {
		if got := Of(row.err); got != row.want {
			t.Errorf("%v: got %d, want %d", row.err, got, row.want)
		}
	}
}
