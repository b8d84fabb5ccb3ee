package wire

import (
	"github.com/mpreg/mpreg/codec"
	"github.com/mpreg/mpreg/internal/generated"
)

// InForm returns v so that its decode methods apply the form f. If that is nil, v stays as it is.
func InForm(v codec.Value, f *generated.Form) codec.Value {
	if f == nil {
		return v
	}
	c, slot := v.Codec(), -1
	switch c.(type) {
	case codec.JSON:
		slot = 0
	case codec.CBOR:
		slot = 1
	}
	return codec.Raw(f.Carry(c, slot), v.Bytes())
}

// WithoutForm undoes [InForm], for a value that is passed on. A receiver in this process then decodes it as any other would.
func WithoutForm(v codec.Value) codec.Value { return codec.Raw(v.Codec(), v.Bytes()) }

// isCustom reports whether the application has supplied c.
func isCustom(c codec.Codec) bool { return !IsBuiltin(c) && c != Packed }

// CoverChanges returns [Response.Changes] for a caller with the codec c. A custom codec gets to encode them too, because it may
// be there to encrypt.
func CoverChanges(c codec.Codec, changes string) (string, error) {
	if changes == "" || !isCustom(c) {
		return changes, nil
	}
	data, err := c.Append(nil, []byte(changes))
	return string(data), err
}

// OpenChanges is the inverse of [CoverChanges].
func OpenChanges(c codec.Codec, covered string) (string, error) {
	if covered == "" || !isCustom(c) {
		return covered, nil
	}
	var changes []byte
	err := c.Decode([]byte(covered), &changes)
	return string(changes), err
}
