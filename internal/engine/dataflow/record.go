package dataflow

import (
	"github.com/mpreg/mpreg/codec"
	"github.com/mpreg/mpreg/internal/rpcerr"
	"github.com/mpreg/mpreg/internal/wire"
)

// An Outcome is the result or the error of a command or an element.
type Outcome struct {
	Record     *Record // nil for a single command
	Label      string  // after an error, the shard or index of the element concerned, if any
	Value      codec.Value
	Err        *rpcerr.Error
	Node       string // id of the node that ran the command
	Idempotent bool   // the command succeeded, and may run again
}

// A Record is the coordinator's record of the result of a command, or of an element of a fan-out.
type Record struct {
	// Immutable.
	Index    int   // of the command
	parent   *List // the list of an element; nil for a command
	position int   // of an element in its list

	// How a command's result is used. Immutable.
	wanted    bool // the caller asked for it
	pinned    bool // it must come to this node
	inspected bool // this node reads it, for a routing key or a list to map over
	gathered  bool // if it is a fan-out's, this node needs it as one value

	omitted bool // see List.Omit; written by the scheduler before the fan-out ends

	// Used only by the retention, and only for a command.
	consumers int      // unfinished commands that use the result
	cachedAt  []string // other nodes that fetched the result and may cache it

	// Guarded by Table.mu.
	stored
	value     *codec.Value // the value itself if it is leased locally and this node needs it; else nil
	fields    *codec.Index // of the value; nil until it is needed
	heldBytes int64        // bytes held here until the response or the release
	list      *List        // set once, when a fan-out command is expanded
}

// stored is the state of a record's result.
type stored struct {
	result     codec.Value // may be a lease; null for a fan-out that has leased elements
	idempotent bool        // the command may run again; a fan-out as a whole may not
	elided     bool        // the result went straight to the next command of a chain, and no node has it
	released   bool        // no node has the result any more
}

// lease returns the result's lease, or nil.
func (s *stored) lease() *wire.Lease { return wire.LeaseOf(s.result) }

// Label returns the shard or index of an element, and "" for a command.
func (r *Record) Label() string {
	if r.parent == nil {
		return ""
	}
	return r.parent.names.Label(r.position)
}

// MayStayRemote reports whether only other commands need a command's result, wherever they run.
func (r *Record) MayStayRemote() bool { return !r.wanted && !r.pinned }

// eachResult calls visit for the record of a command and those of its elements. Table.mu must be held.
func (r *Record) eachResult(visit func(*Record)) {
	visit(r)
	if r.list != nil {
		for i := range r.list.elements {
			visit(&r.list.elements[i])
		}
	}
}
