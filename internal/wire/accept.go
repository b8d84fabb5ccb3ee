package wire

import (
	"github.com/mpreg/mpreg/codec"
)

// AcceptName returns the name by which a request asks for results in a codec. JSON is the
// default, and has an empty name.
func AcceptName(c codec.Codec) string {
	if _, ok := c.(codec.JSON); ok {
		return ""
	}
	return c.Name()
}
