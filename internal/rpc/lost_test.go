package rpc_test

import (
	"errors"
	"testing"

	"github.com/mpreg/mpreg/internal/link"
	"github.com/mpreg/mpreg/internal/rpc"
	"github.com/mpreg/mpreg/internal/rpcerr"
)

func TestLinkLostErrorIsRetryableOnlyAfterDrain(t *testing.T) {
	for _, tt := range []struct {
		cause           error
		retryable, lost bool
	}{
		{errors.New("reset"), false, true},
		{&link.CloseError{Code: link.StatusGoingAway, Reason: "drain deadline passed"}, false, true},
		{&link.CloseError{Code: link.StatusGoingAway, Reason: "drained"}, true, false},
	} {
		err := rpc.LinkLostError(tt.cause)
		if rpcerr.Retryable(err) != tt.retryable || rpcerr.IsLost(err) != tt.lost {
			t.Errorf("%v: want retryable %t, lost %t", err, tt.retryable, tt.lost)
		}
	}
}
