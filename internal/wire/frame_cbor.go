package wire

import (
	"errors"
	"fmt"
	"strings"

	"github.com/fxamacker/cbor/v2"

	"github.com/mpreg/mpreg/internal/cborhead"
	"github.com/mpreg/mpreg/internal/rpcerr"
)

// Limits on the protocol's own CBOR maps, such as HELLO. Package codec limits user values.
const (
	maxMapDepth    = 32
	maxMapElements = 1 << 16
	maxMapPairs    = 1 << 12
)

// mapDecoder decodes the protocol's CBOR maps. Keys are case-sensitive, and unknown keys
// are ignored.
var mapDecoder = func() cbor.DecMode {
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
func decodeMap(data []byte, dst any) error {
	if !cborhead.Is(data, cborhead.Map) {
		return errors.New("expected a CBOR map")
	}
	err := mapDecoder.Unmarshal(data, dst)
	if err == nil {
		return nil
	}
	return mapError(err)
}

// mapError translates a CBOR decoding error into protocol terms.
func mapError(err error) error {
	if typeErr, ok := errors.AsType[*cbor.UnmarshalTypeError](err); ok {
		where := "value"
		if parts := strings.SplitN(typeErr.StructFieldName, ".", 3); len(parts) == 3 {
			where = fmt.Sprintf("field %q", parts[2]) // strip the package and type names
		}
		return fmt.Errorf("%s cannot be a CBOR %s", where, typeErr.CBORType)
	}
	if typeErr, ok := errors.AsType[interface {
		error
		Place() string
		Reason() string
	}](err); ok { // from package codec, which decodes maps that contain user values
		return fmt.Errorf("field %q %s", typeErr.Place(), typeErr.Reason())
	}
	if dupErr, ok := errors.AsType[*cbor.DupMapKeyError](err); ok {
		return fmt.Errorf("duplicate key %q", truncate(fmt.Sprint(dupErr.Key)))
	}
	return errors.New("malformed CBOR: " + truncate(strings.TrimPrefix(err.Error(), "cbor: ")))
}

// frameError prefixes err with the kind of the malformed frame.
func frameError(kind FrameKind, err error) *rpcerr.Error {
	e, ok := errors.AsType[*rpcerr.Error](err)
	if !ok {
		return errorf(rpcerr.InvalidRequest, "malformed %v frame: %v", kind, err)
	}
	wrapped := *e
	wrapped.Message = fmt.Sprintf("malformed %v frame: %s", kind, e.Message)
	return &wrapped
}
