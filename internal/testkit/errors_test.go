package testkit

import (
	"fmt"
	"io"
	"strings"
	"testing"

	"github.com/mpreg/mpreg/internal/rpcerr"
)

// failureRecorder keeps a failure instead of reporting it.
type failureRecorder struct {
	testing.TB
	message string
}

func (r *failureRecorder) Errorf(format string, args ...any) {
	r.message = fmt.Sprintf(format, args...)
}

func TestWantError(t *testing.T) {
	wanted := rpcerr.New(rpcerr.Unavailable, rpcerr.ExecutedNo, "down").WithDetail("max", int64(2))
	for name, test := range map[string]struct {
		err     error
		matches bool
	}{
		"equal":            {wanted, true},
		"wrapped":          {fmt.Errorf("calling: %w", wanted), true},
		"nil":              {nil, false},
		"nil pointer":      {(*rpcerr.Error)(nil), false},
		"another type":     {io.EOF, false},
		"another code":     {rpcerr.New(rpcerr.Internal, rpcerr.ExecutedNo, "bug").WithDetail("max", 2), false},
		"another Executed": {wanted.WithExecuted(rpcerr.ExecutedMaybe), false},
		"another detail":   {wanted.WithDetail("max", 3), false},
	} {
		r := &failureRecorder{TB: t}
		matches := WantError(r, "call", test.err, rpcerr.Unavailable, rpcerr.ExecutedNo, "max", 2)
		reported := strings.HasSuffix(r.message, "want unavailable, executed no, max=2")
		if matches != test.matches || reported == test.matches {
			t.Errorf("%s: got %v and the message %q, want %v and a message only for a mismatch", name, matches, r.message, test.matches)
		}
	}
}
