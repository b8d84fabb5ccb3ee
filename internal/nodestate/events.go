package nodestate

import (
	"cmp"
	"context"
	"log/slog"
	"time"

	"github.com/mpreg/mpreg/internal/hook"
	"github.com/mpreg/mpreg/internal/logging"
	"github.com/mpreg/mpreg/internal/rpcerr"
	"github.com/mpreg/mpreg/internal/wire"
)

// ReportRejection counts a request, a command or a link that the node refuses before any of it ran,
// and tells the observers. event says what is refused. If reason is empty, e says why: the
// details name the limit, or the code is the reason.
func (s *State) ReportRejection(ctx context.Context, event hook.Event, reason string, e *rpcerr.Error) {
	limit, _ := e.Details[wire.DetailLimit].(string)
	if reason = cmp.Or(reason, limit); reason == "" {
		reason = s.reasonOf(e)
	}
	s.Counters.AddRejection(reason)
	observers := s.Observers.Snapshot()
	if !observers.Wants(hook.RequestRefused) {
		return
	}
	if e = e.At(event.Command, event.Function, s.Name()); reason != limit {
		e = e.WithDetail(rpcerr.DetailReason, reason)
	}
	event.Kind, event.Time, event.Node, event.Err = hook.RequestRefused, time.Now(), s.Name(), rpcerr.Export(e)
	observers.Notify(ctx, &event)
}

// reasonOf returns the reason of a refusal that no limit has caused.
func (s *State) reasonOf(e *rpcerr.Error) string {
	switch {
	case e.Code != rpcerr.Unavailable:
		return e.Code.String()
	case s.Draining():
		return "draining"
	case !s.Reached(Serving):
		return "not_serving"
	}
	return e.Code.String()
}

// WarnThrottled logs something that a stranger can cause as often as it likes. For each host it is
// a warning once an hour, and otherwise a debug line.
func (s *State) WarnThrottled(log *slog.Logger, addr, msg string, args ...any) {
	level := slog.LevelDebug
	if s.LogThrottle.AllowUntrusted(msg + " " + logging.HostOf(addr)) {
		level = slog.LevelWarn
	}
	log.Log(context.Background(), level, msg, args...)
}
