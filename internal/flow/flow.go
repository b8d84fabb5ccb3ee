// Package flow is the flow control of streams, in both directions and in every protocol.
//
// The receiver grants credit, and the sender spends it: an item may be sent while any credit is left, even if it
// costs more. The sender's side is a [Credit]. The receiver's side is a [Queue], which holds the items that have
// not been consumed and sizes the window to the bandwidth-delay product.
package flow

// An Amount is a number of items and their total size.
type Amount struct{ Items, Bytes int64 }

// ItemOverhead approximates the memory of a queued item besides its bytes.
const ItemOverhead = 64

// The largest window. With a round trip of 100 ms, it allows 1.3 million items or 160 MiB per second.
const (
	MaxItems = 128 << 10
	MaxBytes = 16 << 20
)

// Results is the window with which a stream of results starts.
var Results = Amount{Items: 64, Bytes: 1 << 20}

func (a Amount) plus(b Amount) Amount  { return Amount{a.Items + b.Items, a.Bytes + b.Bytes} }
func (a Amount) minus(b Amount) Amount { return Amount{a.Items - b.Items, a.Bytes - b.Bytes} }

// positive returns a without its negative parts.
func (a Amount) positive() Amount { return Amount{max(a.Items, 0), max(a.Bytes, 0)} }

// allows reports whether credit a allows another item. A part that is 0 in limits is unlimited.
func (a Amount) allows(limits Amount) bool {
	return (limits.Items == 0 || a.Items > 0) && (limits.Bytes == 0 || a.Bytes > 0)
}

// A Budget accounts for the memory of windows. Its methods must not block.
type Budget interface {
	// TryReserve charges bytes if there is memory to spare, and reports whether it did.
	TryReserve(bytes int64) bool
	// Charge adjusts the charged bytes unconditionally.
	Charge(bytes int64)
	// CheckBacklog returns an error if a stream whose reader is behind must end, rather than queue so many more bytes.
	CheckBacklog(bytes int64) error
}

// signal sends on a channel of capacity 1, unless it is full.
func signal(c chan<- struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}
