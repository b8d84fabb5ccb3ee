package mpreg

import (
	"context"
	"iter"

	"github.com/mpreg/mpreg/internal/cluster"
)

// Watch yields an event whenever this node learns of a change in another node's state, URLs or
// functions, until ctx is done or this node stops. It begins with a [MemberJoined] for each other
// node that is in the cluster, so no change is lost between listing and watching.
//
// At most one event per node is pending. A slow reader may miss intermediate changes, but never the
// latest state. Each loop over the sequence starts a new watch, and several may run concurrently.
func (s *Server) Watch(ctx context.Context) iter.Seq[MemberEvent] {
	return func(yield func(MemberEvent) bool) {
		s.cluster.Watch(ctx, func(e cluster.MemberEvent) bool {
			return yield(MemberEvent{MemberEventKind(e.Kind), exportMember(e.Member)})
		})
	}
}

// A MemberEvent reports a change in another node; see [Server.Watch].
type MemberEvent struct {
	Kind   MemberEventKind `json:"kind"`
	Member Member          `json:"member"` // the node as it is when the event is read
}

// MemberEventKind identifies the change that a [MemberEvent] reports.
type MemberEventKind string

// The kinds of events that [Server.Watch] yields. They are distinct from the similarly
// named [MemberState] constants: MemberSuspected leads to the state [MemberSuspect],
// MemberDied to [MemberDead], and MemberDeparted to [MemberLeft], with which it shares the
// value "left".
const (
	MemberJoined    MemberEventKind = "joined"    // the node joined or rejoined
	MemberUpdated   MemberEventKind = "updated"   // the node's functions, resources or URLs have changed
	MemberSuspected MemberEventKind = "suspected" // the node cannot be reached; calls avoid it
	MemberRecovered MemberEventKind = "recovered" // the node was suspected, and can be reached again
	MemberDeparted  MemberEventKind = "left"      // the node announced that it is draining or stopping
	MemberDied      MemberEventKind = "died"      // the node crashed, or was silent for too long
)
