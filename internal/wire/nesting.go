package wire

import (
	"slices"
	"strconv"
	"strings"

	"github.com/mpreg/mpreg/internal/rpcerr"
)

// MaxCallDepth is the maximum number of calls that a request may be nested in. It is below the default limit on the
// requests of one connection, so that a cycle through a client or worker does not pass for overload.
const MaxCallDepth = 2000

// maxCallers is the number of levels before MaxCallDepth that record their function. Other calls carry no names.
const maxCallers = 32

// Nesting describes the running calls on whose behalf a function makes a request. It must not be modified. It is nil
// for a request that no function made.
type Nesting struct {
	Calls   int      // at least 1
	Callers []string // the innermost functions, outermost first; see maxCallers
}

// Depth returns the number of calls.
func (n *Nesting) Depth() int {
	if n == nil {
		return 0
	}
	return n.Calls
}

// Enter returns the nesting of the requests that function makes while it serves a request with the nesting n.
func (n *Nesting) Enter(function string) *Nesting {
	inner := &Nesting{Calls: n.Depth() + 1}
	if inner.Calls > MaxCallDepth+1-maxCallers {
		inner.Callers = append(slices.Clip(n.Callers), function)
	}
	return inner
}

// Check returns an error if a request with the nesting n is too deep.
func (n *Nesting) Check() *rpcerr.Error {
	if n.Depth() <= MaxCallDepth {
		return nil
	}
	var names []string
	for _, function := range n.Callers {
		if name := strconv.Quote(function); !slices.Contains(names, name) {
			names = append(names, name)
		}
	}
	return rpcerr.LimitError(rpcerr.LimitCallDepth, MaxCallDepth, rpcerr.ExecutedNo,
		"nested calls of %s exceed the depth limit of %d; check for a cycle", strings.Join(names, ", "), MaxCallDepth)
}

// nestingTLV writes n, which must not be nil.
func (f *Frame) nestingTLV(n *Nesting) {
	var content Frame
	content.count(n.Calls)
	content.strs(n.Callers)
	f.uvarint(tagNesting)
	f.nested(&content)
}

// nesting reads the content of a tagNesting TLV.
func (d *frameReader) nesting(field string) *Nesting {
	const maxEncodedDepth = 1 << 30 // a later release may have another limit
	n := &Nesting{Calls: int(d.uvarintMax(field, maxEncodedDepth))}
	if n.Calls == 0 {
		d.fail(field, "has a depth of 0, must be at least 1")
	}
	callers := d.names(field)
	for _, function := range callers[max(len(callers)-maxCallers, 0):] {
		n.Callers = append(n.Callers, rpcerr.Shorten(function, maxNameBytes))
	}
	return n
}
