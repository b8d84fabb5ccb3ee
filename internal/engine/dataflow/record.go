package dataflow

import (
	"github.com/mpreg/mpreg/codec"
	"github.com/mpreg/mpreg/internal/rpcerr"
	"github.com/mpreg/mpreg/internal/wire"
)

// An Outcome is the result or the error of a command or an element.
type Outcome struct {
	Record     *Record // nil if the request is a single command, which has no Table
	Value      codec.Value
	Err        *rpcerr.Error
	Node       string // the ID of the node that ran the command
	Idempotent bool   // the command succeeded, and may run again
}

// A Record is the coordinator's record of the result of a command, or of an element of a fan-out.
type Record struct {
	// These fields identify the result. They are immutable.
	Index    int   // the command's index in the request; an element has the index of its fan-out
	parent   *List // the list that an element belongs to; nil for a command
	position int   // an element's position in parent

	// These fields describe how a command's result is used. They are immutable, and false for an element.
	requested   bool // the caller asked for the result
	pinned      bool // the result must be sent to the coordinator, however large it is
	readLocally bool // the coordinator reads the result, for routing, a list to map over or parts of its items
	gathered    bool // the coordinator needs the result as one value, so a fan-out may not lease its elements

	// The retention maintains these fields, for commands only.
	consumers int      // the number of unfinished commands that use the result
	cachedAt  []string // the nodes that may have fetched and cached the result

	// Table.mu guards the remaining fields.
	stored
	value     *codec.Value // the data behind a local lease, if the coordinator needs the data too; otherwise nil
	fields    *codec.Index // an index of the result's fields; nil until Table.indexOf builds it
	heldBytes int64        // this result's share of Table.heldBytes
	list      *List        // the elements of a fan-out command; set once, when the command is expanded
}

// stored is the current state of a result. It is a type of its own so that Table.get can return a snapshot.
type stored struct {
	result     codec.Value // the value or its lease; null for a fan-out that has leased elements
	idempotent bool        // the command may run again; a fan-out as a whole may not
	elided     bool        // the result went straight to the next command of a chain, and no node has it
	released   bool        // consumers can no longer use the result; the response still can
}

// lease returns the result's lease, or nil.
func (s *stored) lease() *wire.Lease { return wire.LeaseOf(s.result) }

// label returns the shard or index of an element, and "" for a command.
func (r *Record) label() string {
	if r.parent == nil {
		return ""
	}
	return r.parent.names.Label(r.position)
}

// MayStayRemote reports whether a command's result may stay on the node that produced it, because neither the caller
// nor the coordinator needs the data.
func (r *Record) MayStayRemote() bool { return !r.requested && !r.pinned }

// eachResult calls visit for the record of a command and those of its elements. Table.mu must be held.
func (r *Record) eachResult(visit func(*Record)) {
	visit(r)
	if r.list != nil {
		for i := range r.list.elements {
			visit(&r.list.elements[i])
		}
	}
}
