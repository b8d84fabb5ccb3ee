package contract

import "slices"

// compareWhole reports a struct that may arrive without any field that its receiver knows. A decoder accepts that
// within a value, but rejects it as a whole argument, result or stream item, which is then probably of the wrong type.
func (c *comparison) compareWhole(path string, sent, taken *schema) {
	if c.saved || sent.opaque() || taken.opaque() {
		return
	}
	if sent.stream {
		c.compareWhole(path+"[]", sent.Items, taken.Items)
		return
	}
	sent, taken = sent.described(), taken.described()
	isChecked := c.argument || len(taken.alwaysWritten()) > 0 // a result may lack all fields if all are optional
	if !isChecked || !sent.isGoStruct() || len(taken.Properties) == 0 {
		return
	}
	isKnown := func(key string) bool {
		_, known := c.match(key, sent, taken)
		return known
	}
	unknown := slices.DeleteFunc(sent.keys(), isKnown)
	if len(unknown) == 0 || slices.ContainsFunc(sent.alwaysWritten(), isKnown) {
		return
	}
	const remedy = "remove omitempty or omitzero from a field that both have"
	if c.argument {
		c.reportf(path, "callers may send only %s, which the function does not have; %s", unknown[0], remedy)
	} else {
		c.reportf(path, "the function may return only %s, which callers do not have; %s", unknown[0], remedy)
	}
}

// isGoStruct reports whether s describes how Go encodes a struct other than a protobuf message. Only such a schema
// tells which fields may be omitted.
func (s *schema) isGoStruct() bool {
	for _, field := range s.Properties {
		if field != nil && field.wire.number != 0 {
			return false
		}
	}
	return s.Additional != nil && s.Additional.never
}

// alwaysWritten returns the keys that the encoding of a Go struct never omits.
func (s *schema) alwaysWritten() []string { return slices.Concat(s.Required, s.pointerFields) }
