package wire

import (
	"errors"
	"fmt"
	"strings"

	"github.com/fxamacker/cbor/v2"
)

// Limits on the protocol's own CBOR maps, such as HELLO. Package codec limits user values.
const (
	maxMapDepth    = 32
	maxMapElements = 1 << 16
	maxMapPairs    = 1 << 12
)

// mapDecoder decodes the protocol's CBOR maps. Keys are case-sensitive, and unknown keys
// are ignored.
var mapReader = func() cbor.DecMode {
	mode, err := cbor.DecOptions{
		DupMapKey:         cbor.DupMapKeyEnforcedAPF,
		MaxNestedLevels:   maxMapDepth,
		MaxArrayElements:  maxMapElements,
		MaxMapPairs:       maxMapPairs,
		IndefLength:       cbor.IndefLengthForbidden,
		FieldNameMatching: cbor.FieldNameMatchingCaseSensitive,
		UTF8:              cbor.UTF8RejectInvalid,
	}.DecMode()
	if err != nil {
		panic(err) // unreachable: the options are constant
	}
	return mode
}()

// decodeMap decodes a CBOR map into one of this package's structs. The error is meant for
// the sender, so it mentions no Go types.
func readMap(data []byte, into any) error {
	if !isCBORMap(data) {
		return errors.New("it must be a CBOR map")
	}
	err := mapReader.Unmarshal(data, into)
	if err == nil {
		return nil
	}
	return mapFault(err)
}

// isCBORMap checks only the first byte.
func isCBORMap(data []byte) bool { return len(data) > 0 && data[0]>>5 == 5 }

// mapError translates a CBOR decoding error into protocol terms.
func mapFault(err error) error {
	if wrong, ok := errors.AsType[*cbor.UnmarshalTypeError](err); ok {
		where := "it"
		if parts := strings.SplitN(wrong.StructFieldName, ".", 3); len(parts) == 3 {
			where = fmt.Sprintf("field %q", parts[2]) // strip the package and type names
		}
		return fmt.Errorf("%s can't be made of a CBOR %s", where, wrong.CBORType)
	}
	if wrong, ok := errors.AsType[interface {
		error
		Place() string
		Reason() string
	}](err); ok { // from package codec, which decodes maps that contain user values
		return fmt.Errorf("field %q %s", wrong.Place(), wrong.Reason())
	}
	if twice, ok := errors.AsType[*cbor.DupMapKeyError](err); ok {
		return fmt.Errorf("the key %q is there twice", clip(fmt.Sprint(twice.Key)))
	}
	return errors.New("malformed CBOR: " + clip(strings.TrimPrefix(err.Error(), "cbor: ")))
}

// frameError prefixes err with the kind of the malformed frame.
func inFrame(kind FrameKind, err error) *Error {
	e, ok := errors.AsType[*Error](err)
	if !ok {
		return Errorf(InvalidRequest, "malformed %v frame: %v", kind, err)
	}
	in := *e
	in.Message = fmt.Sprintf("malformed %v frame: %s", kind, e.Message)
	return &in
}
