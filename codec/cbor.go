package codec

import (
	"bytes"
	"encoding"
	"encoding/json"
	"errors"
	"io"
	"math/big"
	"reflect"
	"sync"

	"github.com/fxamacker/cbor/v2"

	"github.com/mpreg/mpreg/internal/bulk"
	"github.com/mpreg/mpreg/internal/poison"
	"github.com/mpreg/mpreg/internal/wire/cborext"
)

// CBOR is the codec named "cbor". It implements RFC 8949 compatibly with fxamacker/cbor, and
// treats numbers as the package documentation describes. Unlike JSON, it supports byte strings,
// times, NaN, infinities and non-string map keys.
//
// The encoding is deterministic: map keys are sorted and integers use their shortest form, as
// in section 4.2.1 of the RFC, but floats keep their size. The zero value is ready to use.
type CBOR struct{}

// Decoding limits in addition to MaxDepth. A count that exceeds the remaining input is
// rejected before allocating. These limits cap what a large message can allocate: 16 bytes
// per element of an []any, a few hundred per pair.
const (
	maxCBORElements = 1 << 24
	maxCBORPairs    = 1 << 22
)

// Name returns "cbor".
func (CBOR) Name() string { return "cbor" }

// Append appends the CBOR encoding of v to dst. It returns an error for channels, functions,
// complex numbers, invalid UTF-8, cycles and nesting beyond [MaxDepth].
func (c CBOR) Append(dst []byte, v any) ([]byte, error) {
	out, err := appendBuffered(dst, v, appendCBOR)
	if err != nil {
		return dst, encodeError(c, v, err)
	}
	return out, nil
}

// Decode decodes data into the variable that v points to. The package documentation lists the tags
// that it reads; it drops other tags and decodes their content. An any is replaced even if it holds a
// pointer. Indefinite lengths, duplicate keys, invalid UTF-8, undefined simple values and
// nesting beyond [MaxDepth] are errors.
func (c CBOR) Decode(data []byte, v any) error {
	if err := c.decode(data, v, modeLenient); err != nil {
		return decodeError(c, v, err)
	}
	return nil
}

// decode implements Decode for the given mode.
func (CBOR) decode(data []byte, v any, mode decodeMode) error {
	err := decodeCBOROnce(data, v, mode)
	if _, mismatch := err.(*mismatchError); !mismatch { //nolint:errorlint // never wrapped within this package
		return err
	}
	// Unmarked tags are dropped as long as their content fits v, because Go types may rely on that.
	if marked := cborext.Mark(data); len(marked) > len(data) && decodeCBOROnce(marked, v, mode) == nil {
		return nil
	}
	return err
}

func decodeCBOROnce(data []byte, v any, mode decodeMode) error {
	if m, ok := v.(*cborext.Metered); ok {
		return decodeMetered(data, m, mode)
	}
	done, err := decodeCBORFast(data, v)
	if done || err != nil {
		return err
	}
	return decodeCBOR(data, v, mode)
}

// decodeCBOR is the general path, which handles every type.
func decodeCBOR(data []byte, v any, mode decodeMode) error {
	if err := checkCBOR(data, MaxDepth); err != nil {
		return err
	}
	dst := reflect.ValueOf(v)
	if dst.Kind() != reflect.Pointer || dst.IsNil() {
		return cborReader.Unmarshal(data, v) // reports the invalid destination
	}
	return decodeInto(data, 0, dst, true, mode)
}

// decodeCBORFast handles types for which the library is slower or unnecessary. If done is
// false and err is nil, the caller must fall back to decodeCBOR.
func decodeCBORFast(data []byte, v any) (done bool, err error) {
	switch dst := v.(type) {
	case *any:
		if dst == nil {
			return false, nil
		}
		*dst, err = parseCBOR(data)
		return true, err
	case *map[string]any:
		if dst == nil || *dst != nil {
			return false, nil
		}
		x, err := parseCBOR(data)
		m, ok := x.(map[string]any)
		*dst = m
		return ok, err
	case *[]any:
		if dst == nil || *dst != nil {
			return false, nil
		}
		x, err := parseCBOR(data)
		s, ok := x.([]any)
		*dst = s
		return ok, err
	case *Value:
		if dst == nil {
			return false, nil
		}
		if err := checkCBOR(data, MaxDepth); err != nil {
			return false, err
		}
		*dst = Value{CBOR{}, bulk.Clone(data)}
		return true, nil
	}
	p, dst := fastTarget(v)
	return p != nil && p.decodeCBOR(data, dst), nil
}

// normalizeCBOR converts a value that the library decoded into an any to the types listed in
// the package documentation. It descends at most left levels.
func normalizeCBOR(x any, left int) (any, error) {
	switch x := x.(type) {
	case *big.Int:
		return narrow(x), nil
	case []any:
		if left == 0 {
			return nil, ErrDepth
		}
		for i := range x {
			fixed, err := normalizeCBOR(x[i], left-1)
			if err != nil {
				return nil, err
			}
			x[i] = fixed
		}
	case map[any]any:
		if left == 0 {
			return nil, ErrDepth
		}
		fixed := make(map[any]any, len(x))
		for key, elem := range x {
			key, err := normalizeCBOR(key, left-1)
			if err != nil {
				return nil, err
			}
			if !isKeyKind(key) {
				return nil, errMapKey
			}
			if fixed[key], err = normalizeCBOR(elem, left-1); err != nil {
				return nil, err
			}
		}
		if len(fixed) < len(x) {
			return nil, errDuplicateKey // one of the two keys was a bignum
		}
		return textMap(fixed), nil
	}
	return x, nil
}

// appendLibCBOR appends v with the library.
func appendLibCBOR(dst []byte, v any, left int) ([]byte, error) {
	switch err := cborEncoded.check(reflect.ValueOf(v), 0); {
	case err == errExpand: //nolint:errorlint // never wrapped
		x, err := cborExpander.value(reflect.ValueOf(v), left)
		if err != nil {
			return dst, err
		}
		return appendCBOR(dst, x, left)
	case err != nil:
		return dst, err
	}
	buf := cborBuffers.Get().(*bytes.Buffer) //nolint:forcetypeassert // the pool holds nothing else
	defer func() {
		if buf.Cap() <= maxPooledCBOR {
			poison.Bytes(buf.Bytes())
			cborBuffers.Put(buf)
		}
	}()
	buf.Reset()
	if err := cborWriter.MarshalToBuffer(v, buf); err != nil {
		return dst, err
	}
	if err := checkCBOR(buf.Bytes(), left); err != nil {
		return dst, err
	}
	return bulk.Append(dst, buf.Bytes()), nil
}

// maxPooledCBOR is the largest capacity that is returned to the pool. Copying from a pooled
// buffer takes one allocation, whereas growing dst would take several.
const maxPooledCBOR = 64 << 10

var cborBuffers = sync.Pool{New: func() any { return new(bytes.Buffer) }}

// cborEncoded identifies the types whose values need a check before encoding, because the
// library does not detect cycles.
var cborEncoded = typeSet{
	inCBOR: true,
	opaque: []reflect.Type{
		reflect.TypeFor[cbor.Marshaler](),
		reflect.TypeFor[json.Marshaler](),
		reflect.TypeFor[encoding.TextMarshaler](),
	},
	walkRecursive: true,
	// The library prefers MarshalText to MarshalJSON, but the decoder prefers UnmarshalJSON.
	special: func(t reflect.Type) bool {
		p := reflect.PointerTo(t)
		return p.Implements(reflect.TypeFor[json.Marshaler]()) && p.Implements(reflect.TypeFor[encoding.TextMarshaler]()) &&
			!p.Implements(reflect.TypeFor[cbor.Marshaler]()) && t != timeType && t != reflect.TypeFor[big.Int]()
	},
	changesKind: func(v reflect.Value) bool { return v.Type() == numberType }, // which would become text
	keepEmpty:   true,
	custom: map[reflect.Type]*customEncoding{
		timeType:   {check: checkTime, tree: func(v reflect.Value) (any, error) { return v.Interface(), nil }, key: alwaysExpand},
		numberType: {check: checkNumber, tree: numberText},
	},
}

// cborDecoded identifies the types to normalize after the library has decoded into them: it
// produces maps with keys of type any, and big integers for numbers that fit an int64 or
// uint64.
var cborDecoded = typeSet{
	inCBOR: true,
	opaque: []reflect.Type{
		reflect.TypeFor[cbor.Unmarshaler](),
		reflect.TypeFor[json.Unmarshaler](),
		reflect.TypeFor[encoding.TextUnmarshaler](),
	},
}

var cborWriter = must(cbor.EncOptions{
	Sort:          cbor.SortCoreDeterministic,
	ShortestFloat: cbor.ShortestFloatNone, // a float32 stays a float32, at no cost
	NaNConvert:    cbor.NaNConvertNone,
	InfConvert:    cbor.InfConvertNone,
	BigIntConvert: cbor.BigIntConvertShortest,
	Time:          cbor.TimeRFC3339Nano,
	TimeTag:       cbor.EncTagRequired, // so that a time decodes into an any as a time
	IndefLength:   cbor.IndefLengthForbidden,
	OmitEmpty:     cbor.OmitEmptyGoValue, // as encoding/json does

	// Types are written as in JSON: an IP address, for example, as text and not as
	// bytes.
	BinaryMarshaler:         cbor.BinaryMarshalerNone,
	TextMarshaler:           cbor.TextMarshalerTextString,
	JSONMarshalerTranscoder: transcoder{from: JSON{}, to: CBOR{}},
}.UserBufferEncMode())

var cborReader = must(cbor.DecOptions{
	// Decoders disagree on the value of a duplicate key. RFC 8949, section 5.6, calls such a
	// map invalid.
	DupMapKey:        cbor.DupMapKeyEnforcedAPF,
	MaxNestedLevels:  MaxDepth,
	MaxArrayElements: maxCBORElements,
	MaxMapPairs:      maxCBORPairs,
	// If a length is missing, the library counts the elements first. In nested arrays
	// it would count the inner elements again on each level.
	IndefLength:          cbor.IndefLengthForbidden,
	IntDec:               cbor.IntDecConvertSignedOrBigInt,
	BigIntDec:            cbor.BigIntDecodePointer,
	UTF8:                 cbor.UTF8RejectInvalid,
	UnrecognizedTagToAny: cbor.UnrecognizedTagContentToAny,
	TimeTagToAny:         cbor.TimeTagToTime,
	ByteStringToString:   cbor.ByteStringToStringForbidden, // bytes need not be text
	SimpleValues:         must(definedSimpleValues()),

	BinaryUnmarshaler:         cbor.BinaryUnmarshalerNone,
	TextUnmarshaler:           cbor.TextUnmarshalerTextString,
	JSONUnmarshalerTranscoder: transcoder{from: CBOR{}, to: JSON{}},
}.DecMode())

// definedSimpleValues rejects simple values other than false, true, null and
// undefined: they have no meaning, and could not be written back.
func definedSimpleValues() (*cbor.SimpleValueRegistry, error) {
	var reject []func(*cbor.SimpleValueRegistry) error
	for n := range 256 {
		if n < 20 || n >= 32 {
			reject = append(reject, cbor.WithRejectedSimpleValue(cbor.SimpleValue(n)))
		}
	}
	return cbor.NewSimpleValueRegistryFromDefaults(reject...)
}

// must panics if err is not nil. The options are constant, so any test catches a mistake.
func must[T any](mode T, err error) T {
	if err != nil {
		panic(err)
	}
	return mode
}

// transcoder lets the library handle types that have JSON methods but no CBOR methods.
type transcoder struct{ from, to Codec }

// Transcode implements cbor.Transcoder.
func (t transcoder) Transcode(dst io.Writer, src io.Reader) error {
	data, err := io.ReadAll(src)
	if err != nil {
		return err
	}
	in, err := Raw(t.from, data).In(t.to)
	if err != nil {
		return err
	}
	_, err = dst.Write(in.Bytes())
	return err
}

var errMalformedCBOR = errors.New("malformed")
