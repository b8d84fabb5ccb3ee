package codec

import (
	"encoding/binary"
	"encoding/json"
	"fmt"
	"math"
	"math/big"
	"reflect"
	"slices"
	"strings"
	"time"

	"github.com/mpreg/mpreg/internal/bulk"
)

// appendCBOR appends v, which may nest at most left levels. It encodes any trees
// itself, and leaves other types to the library. The library would encode any trees
// to the same bytes.
func appendCBOR(dst []byte, v any, left int) ([]byte, error) {
	switch v := v.(type) {
	case nil:
		return append(dst, cborNull), nil
	case bool:
		return appendCBORBool(dst, v), nil
	case string:
		return appendCBORString(dst, v)
	case []byte:
		return appendCBORBytes(dst, v), nil
	case Value:
		return appendCBORValue(dst, v)
	case []any:
		return appendCBORArray(dst, v, left, appendCBOR)
	case map[string]any:
		return appendCBORMap(dst, v, left, appendCBOR)
	case []Value:
		return appendCBORArray(dst, v, left, appendCBORElement)
	case map[string]Value:
		return appendCBORMap(dst, v, left, appendCBORElement)
	case []string:
		return appendCBORArray(dst, v, left, appendCBORText)
	case map[string]string:
		return appendCBORMap(dst, v, left, appendCBORText)
	case []map[string]any:
		return appendCBORArray(dst, v, left, appendCBORAnyMap)
	case time.Time:
		return appendCBORTime(dst, v)
	case object:
		return appendCBORMembers(dst, v, left)
	case map[any]any:
		return appendCBORMixedMap(dst, v, left)
	}
	if out, ok, err := appendCBORNumber(dst, v); ok || err != nil {
		return out, err
	}
	return appendCBOROther(dst, v, left)
}

// appendCBORNumber appends v if its type is a common number type, a json.Number or a
// big integer.
func appendCBORNumber(dst []byte, v any) (out []byte, ok bool, err error) {
	switch v := v.(type) {
	case int:
		return appendCBORInt(dst, int64(v)), true, nil
	case int64:
		return appendCBORInt(dst, v), true, nil
	case float64:
		return appendCBORFloat(dst, v), true, nil
	case uint64:
		return appendHead(dst, cborUint, v), true, nil
	case json.Number:
		text, err := validNumber(v)
		if err != nil {
			return dst, true, err
		}
		n, err := parseNumber(text)
		if f, ok := n.(float64); ok {
			err = checkExact(text, f)
		}
		if err != nil {
			return dst, true, err
		}
		return appendCBORNumber(dst, n)
	case big.Int:
		out, err = appendCBORBig(dst, &v)
		return out, true, err
	case *big.Int:
		out, err = appendCBORBig(dst, v)
		return out, true, err
	}
	return dst, false, nil
}

func appendCBORBool(dst []byte, v bool) []byte {
	if v {
		return append(dst, cborTrue)
	}
	return append(dst, cborFalse)
}

func appendCBORBytes(dst, v []byte) []byte {
	if v == nil {
		return append(dst, cborNull)
	}
	return appendCBORContent(dst, cborBytes, v)
}

// appendCBORContent appends a text or byte string.
func appendCBORContent[S string | []byte](dst []byte, major byte, content S) []byte {
	// Growing first saves the allocation for the head, but zeroes the memory, which append does not.
	const maxZeroed = 4 << 10
	if len(content) > maxZeroed {
		return bulk.Append(appendHead(dst, major, uint64(len(content))), content)
	}
	if cap(dst)-len(dst) < maxHead+len(content) {
		dst = bulk.Grow(dst, headSize(len(content))+len(content))
	}
	return append(appendHead(dst, major, uint64(len(content))), content...)
}

func appendCBORFloat(dst []byte, f float64) []byte {
	return binary.BigEndian.AppendUint64(append(slices.Grow(dst, cborFloat64Size), cborFloat64), math.Float64bits(f))
}

func appendCBORInt(dst []byte, n int64) []byte {
	if n < 0 {
		return appendHead(dst, cborNegInt, uint64(-1-n))
	}
	return appendHead(dst, cborUint, uint64(n))
}

// appendCBORBig appends n as an integer if it fits, and otherwise as a bignum (RFC
// 8949, section 3.4.3). Both forms write a negative n as -1-n.
func appendCBORBig(dst []byte, n *big.Int) ([]byte, error) {
	if n == nil {
		return append(dst, cborNull), nil
	}
	if isLong(n) {
		return dst, errLongInt
	}
	major, tag, abs := cborUint, uint64(tagPosBignum), n
	if n.Sign() < 0 {
		major, tag, abs = cborNegInt, tagNegBignum, new(big.Int).Not(n)
	}
	if abs.IsUint64() {
		return appendHead(dst, major, abs.Uint64()), nil
	}
	return appendCBORContent(appendHead(dst, cborTag, tag), cborBytes, abs.Bytes()), nil
}

func appendCBORString(dst []byte, s string) ([]byte, error) {
	out := appendCBORContent(dst, cborText, s)
	if !validText(out[len(out)-len(s):]) {
		return dst, errUTF8
	}
	return out, nil
}

// appendCBORTime appends t with tag 0. That includes the zero time, which the library would
// write as null. Years of more than four digits are rejected because RFC 3339 cannot represent
// them.
func appendCBORTime(dst []byte, t time.Time) ([]byte, error) {
	if year := t.Year(); year < 0 || year > 9999 {
		return dst, fmt.Errorf("year %d is out of range: RFC 3339 allows 0 to 9999", year)
	}
	var text [len(time.RFC3339Nano)]byte
	return appendCBORContent(appendHead(dst, cborTag, tagTimeText), cborText, t.AppendFormat(text[:0], time.RFC3339Nano)), nil
}

// appendCBORValue appends the bytes of an encoded value. It transcodes them if v is
// not in CBOR.
func appendCBORValue(dst []byte, v Value) ([]byte, error) {
	in, err := v.In(CBOR{})
	if err != nil {
		return dst, err
	}
	return bulk.Append(dst, in.Bytes()), nil
}

// The following functions append the elements of the slices and maps that appendCBOR
// encodes.

func appendCBORElement(dst []byte, v Value, _ int) ([]byte, error) { return appendCBORValue(dst, v) }

func appendCBORText(dst []byte, s string, _ int) ([]byte, error) { return appendCBORString(dst, s) }

func appendCBORAnyMap(dst []byte, m map[string]any, left int) ([]byte, error) {
	return appendCBORMap(dst, m, left, appendCBOR)
}

func appendCBORArray[T any](
	dst []byte, s []T, left int, element func([]byte, T, int) ([]byte, error),
) ([]byte, error) {
	if s == nil {
		return append(dst, cborNull), nil
	}
	if left == 0 {
		return dst, errCyclic
	}
	dst = appendHead(dst, cborArray, uint64(len(s)))
	start := len(dst)
	for i, x := range s {
		var err error
		if dst, err = element(reserve(dst, start, i, len(s)), x, left-1); err != nil {
			return dst, atIndex(err, i)
		}
	}
	return dst, nil
}

func appendCBORMap[T any](
	dst []byte, m map[string]T, left int, element func([]byte, T, int) ([]byte, error),
) ([]byte, error) {
	if m == nil {
		return append(dst, cborNull), nil
	}
	if left == 0 {
		return dst, errCyclic
	}
	var scratch [16]string // avoids an allocation for most maps
	keys := scratch[:0]
	for key := range m {
		keys = append(keys, key)
	}
	slices.SortFunc(keys, compareCBORText)
	dst = appendHead(dst, cborMap, uint64(len(m)))
	for _, key := range keys {
		var err error
		if dst, err = appendCBORString(dst, key); err == nil {
			dst, err = element(dst, m[key], left-1)
		}
		if err != nil {
			return dst, atKey(err, key)
		}
	}
	return dst, nil
}

// compareCBORText orders strings by their encodings, which begin with the length.
func compareCBORText(a, b string) int {
	if len(a) != len(b) {
		return len(a) - len(b)
	}
	return strings.Compare(a, b)
}

// appendCBORMixedMap appends a map whose keys are not all text.
func appendCBORMixedMap(dst []byte, m map[any]any, left int) ([]byte, error) {
	if m == nil {
		return append(dst, cborNull), nil
	}
	if left == 0 {
		return dst, errCyclic
	}
	type entry struct {
		key   string // encoded; the map is sorted by it
		value any
	}
	entries := make([]entry, 0, len(m))
	for key, value := range m {
		encoded, err := appendCBOR(nil, key, left-1)
		if err != nil {
			return dst, atKey(err, fmt.Sprint(key))
		}
		entries = append(entries, entry{string(encoded), value})
	}
	slices.SortFunc(entries, func(a, b entry) int { return strings.Compare(a.key, b.key) })
	dst = appendHead(dst, cborMap, uint64(len(m)))
	for _, e := range entries {
		var err error
		if dst, err = appendCBOR(append(dst, e.key...), e.value, left-1); err != nil {
			return dst, atKey(err, Raw(CBOR{}, []byte(e.key)).String())
		}
	}
	return dst, nil
}

var (
	anySlice = reflect.TypeFor[[]any]()
	anyMap   = reflect.TypeFor[map[string]any]()
)

// appendCBOROther handles the types that have no case in appendCBOR.
func appendCBOROther(dst []byte, v any, left int) ([]byte, error) {
	rv := reflect.ValueOf(v)
	if out, done, err := appendCBORFast(dst, reflect.Indirect(rv), left); done {
		return out, err
	}
	if t := rv.Type(); !cborEncoded.isOpaque(t) {
		// The type may be a map[string]any or a []any under another name.
		switch {
		case t.Kind() == reflect.Map && t.ConvertibleTo(anyMap):
			return appendCBOR(dst, rv.Convert(anyMap).Interface(), left)
		case t.Kind() == reflect.Slice && t.ConvertibleTo(anySlice):
			return appendCBOR(dst, rv.Convert(anySlice).Interface(), left)
		}
	}
	return appendLibCBOR(dst, v, left)
}
