package rpcerr_test

import (
	"testing"

	"github.com/mpreg/mpreg/internal/rpcerr"
)

// TestAfterAttempt checks that a call that may have run in its first attempt may have run,
// even if it did not run in the second.
func TestAfterAttempt(t *testing.T) {
	no := rpcerr.New(rpcerr.Unavailable, rpcerr.ExecutedNo, "no")
	maybe := rpcerr.New(rpcerr.Unavailable, rpcerr.ExecutedMaybe, "maybe")
	yes := rpcerr.New(rpcerr.Failed, rpcerr.ExecutedYes, "yes")
	for _, row := range []struct {
		before  error
		failure *rpcerr.Error
		want    rpcerr.Executed
	}{
		{nil, no, rpcerr.ExecutedNo},
		{nil, maybe, rpcerr.ExecutedMaybe},
		{no, no, rpcerr.ExecutedNo},
		{no, maybe, rpcerr.ExecutedMaybe},
		{no, yes, rpcerr.ExecutedYes},
		{maybe, no, rpcerr.ExecutedMaybe},
		{maybe, maybe, rpcerr.ExecutedMaybe},
		{maybe, yes, rpcerr.ExecutedYes},
		{yes, no, rpcerr.ExecutedMaybe},
	} {
		got := rpcerr.From(rpcerr.AfterAttempt(row.before, row.failure))
		if got.Executed != row.want || got.Code != row.failure.Code || got.Message != row.failure.Message {
			t.Errorf("%v after %v: got %v", row.failure, row.before, got)
		}
	}
	if no.Executed != rpcerr.ExecutedNo {
		t.Error("the error itself was changed")
	}
}
