package mpreg

import (
	"context"
	"iter"

	"github.com/mpreg/mpreg/internal/cluster"
)

// Watch yields an event for each change of another node's state, URLs or functions that
// this node learns of, until ctx ends or this node has stopped. It begins with a
// MemberJoined for each node that is already there, so that no change is lost between a
// list and the first event. At most one event of each node waits to be read. So a slow
// reader misses changes that were undone or repeated in the meantime, but never the latest
// state. The sequence may be ranged over once. Several watchers may run at a time.
func (s *Server) Watch(ctx context.Context) iter.Seq[MemberEvent] {
	return func(yield func(MemberEvent) bool) {
		s.cluster.Watch(ctx, func(e cluster.MemberEvent) bool {
			return yield(MemberEvent{MemberEventKind(e.Kind), exportMember(e.Member)})
		})
	}
}

// MemberEventKind says how another node of the cluster has changed.
type MemberEventKind string

// The kinds of events that [Server.Watch] yields. Don't compare them with the states of a
// [Member]: these are constants of type [MemberState] with similar names. The event
// MemberSuspected leads to the state [MemberSuspect], MemberDeparted to [MemberLeft], and
// MemberDied to [MemberDead]. MemberDeparted and MemberLeft even have the same text,
// "left".
const (
	MemberJoined    MemberEventKind = "joined"    // the node is there, for the first time or again
	MemberUpdated   MemberEventKind = "updated"   // the node's functions, resources or URLs have changed
	MemberSuspected MemberEventKind = "suspected" // the node can't be reached; calls avoid it
	MemberRecovered MemberEventKind = "recovered" // the node was suspected, and can be reached again
	MemberDeparted  MemberEventKind = "left"      // the node said that it drains or stops
	MemberDied      MemberEventKind = "died"      // the node crashed, or was silent for too long
)

// MemberEvent is a change of another node of the cluster; see [Server.Watch].
type MemberEvent struct {
	Kind   MemberEventKind `json:"kind"`
	Member Member          `json:"member"` // the node as it is when the event is read
}
