package job

import (
	"context"
	"time"

	"github.com/mpreg/mpreg/internal/rpcerr"
	"github.com/mpreg/mpreg/internal/wire"
)

// WithOptionalTimeout applies an optional command's timeout, if any, to ctx. The cancel function is nil if the command
// has no such timeout.
func WithOptionalTimeout(ctx context.Context, cmd *wire.Command) (context.Context, context.CancelFunc) {
	optional := cmd.Optional()
	if optional == nil || optional.After() == 0 {
		return ctx, nil
	}
	timeout := optional.After()
	cause := rpcerr.New(rpcerr.DeadlineExceeded, rpcerr.ExecutedMaybe, "optional command timed out after %v", timeout.Round(time.Microsecond))
	return context.WithTimeoutCause(ctx, timeout, cause.AsCause())
}

// MayFallBack reports whether a request still has time to continue after an optional command has failed. ctx must be
// the request's context, without the command's own timeout.
func MayFallBack(ctx context.Context) bool {
	deadline, ok := ctx.Deadline()
	// ctx.Err is not enough: another node may report the request's timeout before the timer here has fired.
	return ctx.Err() == nil && (!ok || time.Now().Before(deadline))
}
