package verdict_test

import (
	"testing"

	"github.com/mpreg/mpreg/internal/rpcerr"
	"github.com/mpreg/mpreg/internal/rpcerr/verdict"
)

// Retries go by both rpcerr.Retryable and the verdict, so the two must agree on every code.
func TestUnservedCodesHaveVerdicts(t *testing.T) {
	for _, row := range rpcerr.Codes {
		err := rpcerr.New(row.Code, rpcerr.ExecutedNo, "failed")
		if got, want := verdict.Of(err).IsUnserved(), rpcerr.Retryable(err); got != want {
			t.Errorf("%s: IsUnserved is %v, but Retryable is %v: correct Of in internal/rpcerr/verdict, or the trait Unserved in rpcerr.Codes",
				row.Name, got, want)
		}
	}
}
