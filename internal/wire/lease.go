package wire

import (
	"errors"
	"strconv"
	"time"

	"github.com/mpreg/mpreg/codec"
)

// Token identifies a lease. It is random, because any node that knows it may fetch the value.
type Token [16]byte

// Lease is a placeholder for a result held by the node that produced it. It implements
// [codec.Codec] so that it can be passed wherever a value can: [Lease.Value] wraps it in
// an empty [codec.Value], and [LeaseOf] unwraps it.
type Lease struct {
	Node  string // ID of the node that holds the result
	Token Token
	Size  int64 // the size of the encoded result, in bytes
}

var errLease = errors.New("value is held by another node and must be fetched first")

// Name implements codec.Codec.
func (l *Lease) Name() string { return "lease" }

// Append implements codec.Codec. It always fails.
func (l *Lease) Append(dst []byte, _ any) ([]byte, error) { return dst, errLease }

// Decode implements codec.Codec. It always fails, because the value must be fetched first.
func (l *Lease) Decode([]byte, any) error { return errLease }

// Value returns the placeholder value for l.
func (l *Lease) Value() codec.Value { return codec.Raw(l, nil) }

// LeaseOf returns the lease wrapped in v, or nil if v is a regular value.
func LeaseOf(v codec.Value) *Lease {
	l, _ := v.Codec().(*Lease)
	return l
}

// DescribeLease returns v as shown in an execution report, where a lease appears as its node
// and size.
func DescribeLease(v codec.Value) codec.Value {
	l := LeaseOf(v)
	if l == nil {
		return v
	}
	data := appendString([]byte(`{"node":`), l.Node)
	data = strconv.AppendInt(append(data, `,"size":`...), l.Size, 10)
	return codec.Raw(codec.JSON{}, append(data, '}'))
}

// Splice is a substitution that the executing node makes in a command's arguments. The
// coordinator resolves references itself, except in arguments that need a result that it
// does not hold.
type Splice struct {
	Arg   int    // index in Args, -1 for a keyword argument
	Kwarg string // key in Kwargs if Arg is -1

	// Start and End delimit the non-empty byte range to replace. If both are 0, the whole
	// argument is replaced.
	Start, End int

	Value codec.Value // a lease, or a value that shares its argument with a lease
	Path  []string    // selects part of the leased result; empty for all of it

	Default *Default // the value if the result omits Path; may be nil

	// Optional is set in names mode. If Path does not exist, an optional splice is
	// skipped; otherwise the call fails with an error that names Command and Pointer.
	Optional bool
	Command  string // the command that produced the result
	Pointer  string // the argument path as given in the request
}

// Fetch requests a leased value from the peer, or from the node whose ID is Node. The
// response has one result, like that of a call, or none if Path does not exist.
type Fetch struct {
	Node  string
	Token Token
	Path  []string // object keys and array indexes; empty for the whole value

	// Update, if not nil, is applied instead, and the response has no result. Token is then zero.
	Update *LeaseUpdate
}

// A LeaseUpdate renews and releases leases on one node. Unlike RENEW and RELEASE frames, it can be relayed.
type LeaseUpdate struct {
	TTL     time.Duration // the new lifetime of the renewed leases
	Renew   []Token
	Release []Token
}
