package nodestate

import (
	"cmp"
	"context"
	"time"

	"github.com/mpreg/mpreg/internal/hook"
	"github.com/mpreg/mpreg/internal/observe"
	"github.com/mpreg/mpreg/internal/rpcerr"
	"github.com/mpreg/mpreg/internal/wire"
)

// Refused counts a request, a command or a link that the node refuses before any of it ran,
// and tells the observers. event says what is refused. If reason is empty, e says why: the
// details name the limit, or the code is the reason.
func (s *State) Refused(ctx context.Context, event hook.Event, reason string, e *rpcerr.Error) {
	limit, _ := e.Details[wire.DetailLimit].(string)
	if reason = cmp.Or(reason, limit); reason == "" {
		reason = s.reasonOf(e)
	}
	s.Counts.Refusals.Add(reason)
	observers := s.Observers.All().Of(hook.RequestRefused)
	if len(observers) == 0 {
		return
	}
	if e = e.At(event.Command, event.Function, s.Name()); reason != limit {
		e = e.WithDetail(rpcerr.DetailReason, reason)
	}
	event.Kind, event.Time, event.Node, event.Err = hook.RequestRefused, time.Now(), s.Name(), rpcerr.Export(e)
	for _, observer := range observers {
		observer(ctx, event)
	}
}

// reasonOf returns the reason of a refusal that no limit has caused.
func (s *State) reasonOf(e *rpcerr.Error) string {
	switch {
	case e.Code != rpcerr.Unavailable:
		return e.Code.String()
	case s.Draining():
		return observe.ReasonDraining
	case !s.Reached(StateServing):
		return observe.ReasonNotServing
	}
	return e.Code.String()
}

// Requests is the function mpreg.requests: it lists the last requests, the latest first.
func (s *State) Requests() []observe.RequestRecord {
	r := &s.Observers.Recent
	r.Asked.Store(s.Clock())
	s.tuneRecords()
	return r.Snapshot()
}

// recordsWanted reports whether mpreg.requests was called not long ago.
func (s *State) recordsWanted() bool {
	asked := s.Observers.Recent.Asked.Load()
	return asked > 0 && s.Clock()-asked <= int64(observe.RecentFor)
}

// tuneRecords has the requests that begin from now on recorded, or not, as it is wanted.
func (s *State) tuneRecords() {
	s.Observers.SetRecording(s.recordsWanted)
}

// Note adds an event to the record of its request. The last event ends the record.
func (s *State) Note(r *observe.Record, event *hook.Event) {
	var code rpcerr.Code
	if event.Err != nil {
		code = rpcerr.From(event.Err).Code
	}
	switch event.Kind {
	case hook.CommandFinished, hook.CommandFailed:
		r.Add(&observe.CommandRecord{
			Name: event.Command, Function: event.Function, What: event.Kind, Node: event.NodeID,
			EndMS: observe.Milliseconds(event.Time.Sub(r.Start)), DurationMS: observe.Milliseconds(event.Duration),
			ArgumentBytes: event.ArgumentBytes, Bytes: event.Bytes, Code: code,
		})
	case hook.RequestEnded:
		r.TookMS, r.Code = observe.Milliseconds(event.Duration), code
		if r.Count > 1 || code != 0 || event.Duration >= observe.SlowCall {
			s.Observers.Recent.Keep(&r.RequestRecord)
		}
		if !s.recordsWanted() {
			s.tuneRecords()
		}
	}
}
