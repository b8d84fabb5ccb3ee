package nodestate

import (
	"cmp"
	"context"
	"log/slog"
	"strings"
	"time"

	"github.com/mpreg/mpreg/internal/hook"
	"github.com/mpreg/mpreg/internal/logging"
	"github.com/mpreg/mpreg/internal/observe"
	"github.com/mpreg/mpreg/internal/rpcerr"
	"github.com/mpreg/mpreg/internal/wire"
)

// ReportRejection counts a request, command or link that was rejected before it ran, and notifies
// the observers. event identifies what was rejected. Its Err may have a cause for the node's status, which the caller does
// not get. An empty reason defaults to the limit named in e, or else is derived from its code.
func (s *State) ReportRejection(ctx context.Context, event hook.Event, reason string, e *rpcerr.Error) {
	limit, _ := e.Details[rpcerr.DetailLimit].(string)
	if reason = cmp.Or(reason, limit); reason == "" {
		reason = s.rejectionReason(e)
	}
	s.Counters.AddRejection(reason)
	beforeCall := event.Request == "" && event.Function == ""
	malformed := event.Function == "" && !rpcerr.IsLoadLimit(limit) && e.Code != rpcerr.Unavailable
	full := event.Function != "" && rpcerr.IsLoadLimit(limit) // a retry may hide that from Failures
	recorded := e.LacksMemory()                               // admission has done that, with its figures
	if (beforeCall || malformed || full) && !recorded && s.Reached(Serving) {
		cause := e.Message
		if event.Err != nil {
			cause = event.Err.Error()
		}
		s.Refusals.Add(observe.Refusal{
			Reason: reason, Cause: cause, Function: strings.Clone(event.Function), Host: logging.HostOf(event.Peer),
			OwnFault: beforeCall && (e.Code == rpcerr.Unavailable || e.Code == rpcerr.ResourceExhausted),
		})
	}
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

// Refuse records that the caller at addr was turned away or cut off, where no rejection is counted.
func (s *State) Refuse(addr, reason, cause string) {
	s.Refusals.Add(observe.Refusal{Reason: reason, Cause: cause, Host: logging.HostOf(addr)})
}

// rejectionReason returns the reason for a rejection that no limit caused.
func (s *State) rejectionReason(e *rpcerr.Error) string {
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

// CheckCluster rejects a request addressed to another cluster.
func (s *State) CheckCluster(r *wire.Request) *rpcerr.Error {
	if r.ClusterID == "" || r.ClusterID == s.Config.ClusterID {
		return nil
	}
	return s.WrongClusterError("request", r.ClusterID)
}

// WrongClusterError returns the error for a request, link or worker (what) addressed to another
// cluster.
func (s *State) WrongClusterError(what, cluster string) *rpcerr.Error {
	return rpcerr.New(rpcerr.WrongCluster, rpcerr.ExecutedNo,
		"%s is for cluster %q, but this node belongs to cluster %q", what, cluster, s.Config.ClusterID)
}

// WarnThrottled logs a message that an unauthenticated peer at addr can trigger at will: as a
// warning once per host and hour, and otherwise at debug level.
func (s *State) WarnThrottled(log *slog.Logger, addr, msg string, args ...any) {
	level := slog.LevelDebug
	if s.LogThrottle.AllowUntrusted(msg + " " + logging.HostOf(addr)) {
		level = slog.LevelWarn
	}
	log.Log(context.Background(), level, msg, args...)
}
