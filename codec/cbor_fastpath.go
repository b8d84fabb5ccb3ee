package codec

import (
	"encoding/binary"
	"errors"
	"math"
	"reflect"
	"slices"
	"time"
)

// appendCBORFast appends v, which may nest at most left levels. If done is false, the caller must
// fall back to the general path.
func appendCBORFast(dst []byte, v reflect.Value, left int) (out []byte, done bool, err error) {
	if !v.IsValid() {
		return dst, false, nil
	}
	switch p := fastTypeOf(v.Type()); {
	case p == nil, p.partial && p.depth+depthMargin > left:
		return dst, false, nil
	case p.partial:
		out, err = p.appendCBOR(dst, v)
		if err == nil && len(out)-len(dst) > maxCBORElements { // only then can a list or map be too long
			err = checkCBOR(out[len(dst):], left)
		}
		return out, err == nil, nil
	case p.depth > left && (p.kind != reflect.Slice || !v.IsNil()):
		return dst, true, errCyclic
	default:
		out, err = p.appendCBOR(dst, v)
		return out, true, err
	}
}

// errNotPlain stops the fast path at an any that does not hold a plain tree. Callers never see it.
var errNotPlain = errors.New("not a plain tree")

// appendCBOR appends v, which has type p. The caller must have checked the depth.
func (p *fastType) appendCBOR(dst []byte, v reflect.Value) ([]byte, error) {
	if p.time {
		at, _ := reflect.TypeAssert[time.Time](v)
		return appendCBORTime(dst, at)
	}
	switch p.kind {
	case reflect.Bool:
		return appendCBORBool(dst, v.Bool()), nil
	case reflect.String:
		return appendCBORString(dst, v.String())
	case reflect.Float32:
		return binary.BigEndian.AppendUint32(append(dst, cborFloat32), float32Bits(v)), nil
	case reflect.Float64:
		return appendCBORFloat(dst, v.Float()), nil
	case reflect.Struct:
		return p.appendCBORFields(dst, v)
	case reflect.Array:
		return p.appendCBORList(dst, v)
	case reflect.Slice, reflect.Map, reflect.Pointer, reflect.Interface:
		return p.appendCBORNullable(dst, v)
	}
	return appendCBORInteger(dst, v), nil
}

func (p *fastType) appendCBORNullable(dst []byte, v reflect.Value) ([]byte, error) {
	switch {
	case v.IsNil():
		return append(dst, cborNull), nil
	case p.kind == reflect.Slice:
		return p.appendCBORList(dst, v)
	case p.kind == reflect.Map:
		return p.appendCBOREntries(dst, v)
	case p.kind == reflect.Pointer:
		return p.elem.appendCBOR(dst, v.Elem())
	}
	if x := v.Interface(); isPlainTree(x, maxPlainDepth) {
		return appendCBOR(dst, x, maxPlainDepth)
	}
	return dst, errNotPlain
}

func appendCBORInteger(dst []byte, v reflect.Value) []byte {
	if v.CanInt() {
		return appendCBORInt(dst, v.Int())
	}
	return appendHead(dst, cborUint, v.Uint())
}

// float32Bits returns the bits of v. Like the library, it preserves a signaling NaN, which would
// not survive the conversion to float64.
func float32Bits(v reflect.Value) uint32 {
	if f := v.Float(); !math.IsNaN(f) {
		return math.Float32bits(float32(f))
	}
	f, _ := reflect.TypeAssert[float32](v.Convert(reflect.TypeFor[float32]()))
	return math.Float32bits(f)
}

func (p *fastType) appendCBORFields(dst []byte, v reflect.Value) ([]byte, error) {
	n := len(p.sorted)
	if p.omits {
		for i := range p.sorted {
			if f := &p.sorted[i]; !f.written(f.of(v)) {
				n--
			}
		}
	}
	dst = appendHead(dst, cborMap, uint64(n))
	for i := range p.sorted {
		f := &p.sorted[i]
		part := f.of(v)
		if p.omits && !f.written(part) {
			continue
		}
		var err error
		if dst, err = f.appendCBOR(append(dst, f.inCBOR...), part); err != nil {
			return dst, atKey(err, f.name)
		}
	}
	return dst, nil
}

// appendCBORList appends an array or a slice that is not nil.
func (p *fastType) appendCBORList(dst []byte, v reflect.Value) ([]byte, error) {
	n := v.Len()
	switch {
	case p.elem == nil && p.kind == reflect.Slice:
		return appendCBORContent(dst, cborBytes, v.Bytes()), nil
	case p.elem == nil: // Bytes would need an addressable array
		dst = appendHead(dst, cborBytes, uint64(n))
		start := len(dst)
		dst = slices.Grow(dst, n)[:start+n]
		reflect.Copy(reflect.ValueOf(dst[start:]), v)
		return dst, nil
	}
	dst = appendHead(dst, cborArray, uint64(n))
	if p.numbers != nil {
		return p.numbers.appendCBOR(dst, v), nil
	}
	start := len(dst)
	for i := range n {
		var err error
		if dst, err = p.elem.appendCBOR(reserve(dst, start, i, n), v.Index(i)); err != nil {
			return dst, atIndex(err, i)
		}
	}
	return dst, nil
}

// appendCBOREntries appends a map that is not nil.
func (p *fastType) appendCBOREntries(dst []byte, v reflect.Value) ([]byte, error) {
	if m, ok := reflect.TypeAssert[map[string]string](v); ok { // the most common map needs no copy
		return appendCBORMap(dst, m, 1, appendCBORText)
	}
	var scratch [16]mapEntry // avoids an allocation for most maps
	entries, values := p.sortedEntries(scratch[:0], v, true)
	dst = appendHead(dst, cborMap, uint64(len(entries)))
	start := len(dst)
	for i, e := range entries {
		var err error
		if dst = reserve(dst, start, i, len(entries)); p.key.isInteger() {
			dst = append(dst, e.key...)
		} else if dst, err = appendCBORString(dst, e.key); err != nil {
			return dst, err
		}
		if dst, err = p.elem.appendCBOR(dst, values.Index(e.index)); err != nil {
			return dst, err
		}
	}
	return dst, nil
}
