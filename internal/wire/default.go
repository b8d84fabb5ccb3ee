package wire

import (
	"slices"

	"github.com/mpreg/mpreg/codec"
	"github.com/mpreg/mpreg/internal/rpcerr"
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

func (c *coder) defaults(defaults *map[string]Default) {
	for _, pointer := range pointersOf(c, defaults) {
		d := (*defaults)[pointer]
		c.defaultValue(&d)
		if c.reading() {
			(*defaults)[pointer] = d
		}
	}
}

func (c *coder) defaultValue(d *Default) {
	number(c, &d.Depth, codec.MaxDepth)
	if c.reading() {
		d.Value = c.r.value(c.field)
	} else if err := c.w.value(d.Value); err != nil {
		c.fail(errorf(rpcerr.InvalidArgument, "cannot encode a default: %v", err).WithExecuted(rpcerr.ExecutedNo))
	}
}

func hasDefaults(splices []Splice) bool {
	return slices.ContainsFunc(splices, func(s Splice) bool { return s.Default != nil })
}

// spliceDefaults codes the defaults of splices that have already been coded. They have a TLV of their own, which a node
// that predates them ignores.
func (c *coder) spliceDefaults(splices []Splice) {
	for i := range splices {
		if !c.require(!c.reading() || c.r.left() > 0, "has fewer entries than there are splices") {
			return
		}
		present := splices[i].Default != nil
		c.option(&present)
		if present {
			c.defaultValue(part(c, &splices[i].Default))
		}
	}
}
