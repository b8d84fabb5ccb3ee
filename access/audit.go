package access

import (
	"context"
	"log/slog"
	"sync/atomic"

	limits "golang.org/x/time/rate"

	"github.com/mpreg/mpreg"
)

// audit writes the audit log. It is rate-limited so that callers cannot flood the log, and
// reports how many records it dropped.
type audit struct {
	log  *slog.Logger
	room *limits.Limiter
	lost atomic.Int64
}

func newAudit(log *slog.Logger) *audit { return &audit{log: log, room: limits.NewLimiter(100, 1000)} }

func (a *audit) write(ctx context.Context, message string, info *mpreg.Info, function, why string) {
	if !a.room.Allow() {
		a.lost.Add(1)
		return
	}
	args := []any{"caller", info.Identity.Name, "peer", info.Peer, "function", function, "request", info.Request, "why", why}
	if lost := a.lost.Swap(0); lost > 0 {
		args = append(args, "left_out", lost)
	}
	a.log.InfoContext(ctx, "audit: "+message, args...)
}
