package conformance_test

import (
	"encoding/json"

	"github.com/mpreg/mpreg"
)

func namedParameters(c *cell) {
	withKeywords := func(kwargs map[string]json.RawMessage, args ...any) response {
		r := call("add", args...)
		r.commands[0].Kwargs = kwargs
		return c.do(r)
	}
	c.wantResult(withKeywords(map[string]json.RawMessage{"b": encode(2), "a": encode(1)}), 3)
	c.wantResult(withKeywords(map[string]json.RawMessage{"b": encode(2)}, 5), 7)
	c.wantError(withKeywords(map[string]json.RawMessage{"a": encode(2)}, 5), mpreg.InvalidArgument, "no")
	c.wantError(withKeywords(map[string]json.RawMessage{"b": encode(2)}), mpreg.InvalidArgument, "no")
}
