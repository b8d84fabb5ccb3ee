package contract

import (
	"slices"
	"strings"
)

// wireForm is what the keywords "x-protobuf-…" say about a protobuf message or a part of one.
type wireForm struct {
	kind   string // a scalar type, "enum", "message", a well-known type, "repeated", or "map of" a key type; empty for other values
	number int    // of a field
	oneof  string // of a field
}

const (
	kindMessage  = "message"
	kindRepeated = "repeated"
	kindMap      = "map of "
)

// widenings lists, by the kind of a sender, the other kinds that read all its values unchanged.
var widenings = map[string][]string{
	"bool":      {"int32", "int64", "uint32", "uint64", "enum"},
	"enum":      {"int32", "int64"},
	"int32":     {"int64", "enum"},
	"uint32":    {"int64", "uint64"},
	"sint32":    {"sint64"},
	"string":    {"bytes"},
	kindMessage: {"bytes"},
}

func widens(sent, taken string) bool { return sent == taken || slices.Contains(widenings[sent], taken) }

// UseBinary makes c a contract of callers that all use the binary protobuf codec.
func (c *Contract) UseBinary() { c.codecs = []bool{true} }

// inWireFormat reports whether a value travels from sent to taken by protobuf's rules. A baseline in the first format has
// no wire forms, so names decide there.
func (c *comparison) inWireFormat(sent, taken *schema) bool {
	return c.binary && sent != nil && taken != nil && sent.wire.kind != "" && taken.wire.kind != ""
}

// isCutFrom reports whether s may be the message other within itself. A stored baseline lists no fields there.
func (s *schema) isCutFrom(other *schema) bool {
	return !s.opaque() && other != nil && other.wire.kind == kindMessage && s.is("object") && s.Title != "" && s.described().Properties == nil
}

// compareWire is compareValue for a value in protobuf's wire format.
func (c *comparison) compareWire(path string, sent, taken *schema) {
	sentKey, sentMap := strings.CutPrefix(sent.wire.kind, kindMap)
	takenKey, takenMap := strings.CutPrefix(taken.wire.kind, kindMap)
	switch {
	case taken.wire.kind == kindRepeated && sent.wire.kind == kindRepeated:
		c.compareValue(path+"[]", sent.Items, taken.Items, true)
	case taken.wire.kind == kindRepeated: // a single value is a list of one
		c.compareValue(path, sent, taken.Items, true)
	case sentMap && takenMap && widens(sentKey, takenKey):
		c.compareValue(path+"[]", sent.Additional, taken.Additional, true)
	case !widens(sent.wire.kind, taken.wire.kind):
		c.mismatch(path, sent.wire.kind, taken.wire.kind)
	case sent.described().Properties != nil && taken.described().Properties != nil: // a stored baseline may lack them
		c.descend(path, sent, taken)
	}
}

// compareOneofs reports fields that the sender may set together, and of which the receiver accepts one.
func (c *comparison) compareOneofs(path string, sent, taken *schema) {
	first := make(map[string]string) // the sender's key, by the receiver's oneof
	for _, key := range sent.keys() {
		field := sent.Properties[key].wire
		own, ok := c.match(key, sent, taken)
		if !ok || field.number == 0 || taken.Properties[own].wire.oneof == "" {
			continue
		}
		oneof := taken.Properties[own].wire.oneof
		switch other, seen := first[oneof]; {
		case !seen:
			first[oneof] = key
		case field.oneof == "" || field.oneof != sent.Properties[other].wire.oneof:
			c.reportf(path+"."+key, "this field may be set together with %s, but the receiver has both in the oneof %s", other, oneof)
		}
	}
}

// keyOf returns the key of the protobuf field of s with the given number, which may be 0 for none.
func (s *schema) keyOf(number int) (string, bool) {
	for key, field := range s.Properties {
		if number != 0 && field.wire.number == number {
			return key, true
		}
	}
	return "", false
}

// reportMoved reports a field of a message that the function has under another name or number, whichever the codec uses.
// It returns false if there is no such field.
func (c *comparison) reportMoved(path, key string, callers, function *schema) bool {
	number := callers.Properties[key].wire.number
	if !c.inWireFormat(callers, function) {
		renamed, ok := function.keyOf(number)
		if ok {
			c.reportf(path+"."+key, "the function has renamed this field to %s, which only the binary protobuf codec allows", renamed)
		}
		return ok
	}
	own, ok := function.Properties[key]
	if ok {
		c.reportf(path+"."+key, "this field has the number %d for callers, but %d for the function", number, own.wire.number)
	}
	return ok
}
