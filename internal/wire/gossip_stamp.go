package wire

import (
	"cmp"
	"fmt"
)

// State is a node's membership state as seen by its peers. For equal incarnation and
// version the higher state wins, so a node declared dead can only return with a higher
// version.
type State uint8

// Membership states. Only the node itself announces Alive or Left.
const (
	Alive State = 0
	Dead  State = 1
	Left  State = 2
)

// String returns "alive", "dead" or "left", or "state N" for an unknown state.
func (s State) String() string {
	names := [...]string{"alive", "dead", "left"}
	if int(s) >= len(names) {
		return fmt.Sprintf("state %d", uint8(s))
	}
	return names[s]
}

// Upper limits for stamps and metadata versions. They leave headroom so that incrementing
// the largest valid value cannot overflow.
const (
	MaxIncarnation     = 1 << 52
	MaxVersion         = 1 << 48
	MaxMetadataVersion = 1 << 52
)

// Stamp is a logical timestamp for information about a node; the higher stamp wins. The
// zero value means unknown and precedes every stamp on the wire.
type Stamp struct {
	Incarnation int64  // identifies a run of the node: at least its start time in Unix ms, in [1, MaxIncarnation]
	Version     uint64 // counts the records published in this incarnation, in [1, MaxVersion]
	State       State
}

// Compare returns -1 if s is before o, 0 if they are equal, and 1 if s is after o.
func (s Stamp) Compare(o Stamp) int {
	if c := cmp.Compare(s.Incarnation, o.Incarnation); c != 0 {
		return c
	}
	if c := cmp.Compare(s.Version, o.Version); c != 0 {
		return c
	}
	return cmp.Compare(s.State, o.State)
}

// IsZero reports whether nothing is known about the node.
func (s Stamp) IsZero() bool { return s == Stamp{} }

// Live reports whether the node is considered alive. It is false for the zero value.
func (s Stamp) Live() bool { return !s.IsZero() && s.State == Alive }

// String returns the stamp for logs, as in "1790000000000.3 alive".
func (s Stamp) String() string {
	return fmt.Sprintf("%d.%d %v", s.Incarnation, s.Version, s.State)
}
