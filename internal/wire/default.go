package wire

import (
	"github.com/mpreg/mpreg/codec"
)

// A Default is the value of a reference whose path ends in a field that the result omits, as Go does with "omitempty".
type Default struct {
	Value codec.Value `json:"value"`

	// Depth is the number of keys at the end of the path that may be omitted. The rest of the path must lead to a value
	// other than null. Otherwise the ID of a user who does not exist would be taken for 0.
	Depth int `json:"depth"`
}

// Parent returns the part of a reference's path that must exist for d to apply.
func (d *Default) Parent(path []string) []string { return path[:max(len(path)-d.Depth, 0)] }
