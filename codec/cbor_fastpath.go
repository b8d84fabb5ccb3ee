package codec

import (
	"encoding/binary"
	"math"
	"reflect"
	"slices"
	"time"
)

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
		return binary.BigEndian.AppendUint32(append(dst, cborFloat32), math.Float32bits(float32(v.Float()))), nil
	case reflect.Float64:
		return appendCBORFloat(dst, v.Float(), 0)
	case reflect.Struct:
		return p.appendCBORFields(dst, v)
	case reflect.Slice:
		if p.elem != nil {
			return p.appendCBORElements(dst, v)
		}
		return appendCBORBytes(dst, v.Bytes()), nil
	case reflect.Pointer:
		if v.IsNil() {
			return append(dst, cborNull), nil
		}
		return p.elem.appendCBOR(dst, v.Elem())
	case reflect.Array:
		dst = appendHead(dst, cborBytes, uint64(v.Len()))
		start := len(dst)
		dst = slices.Grow(dst, v.Len())[:start+v.Len()]
		reflect.Copy(reflect.ValueOf(dst[start:]), v)
		return dst, nil
	}
	if v.CanInt() {
		return appendCBORInt(dst, v.Int()), nil
	}
	return appendHead(dst, cborUint, v.Uint()), nil
}

func (p *fastType) appendCBORFields(dst []byte, v reflect.Value) ([]byte, error) {
	n := len(p.sorted)
	for i := range p.sorted {
		if f := &p.sorted[i]; p.omits && !f.written(f.of(v)) {
			n--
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

func (p *fastType) appendCBORElements(dst []byte, v reflect.Value) ([]byte, error) {
	if v.IsNil() {
		return append(dst, cborNull), nil
	}
	dst = appendHead(dst, cborArray, uint64(v.Len()))
	for i := range v.Len() {
		var err error
		if dst, err = p.elem.appendCBOR(dst, v.Index(i)); err != nil {
			return dst, atIndex(err, i)
		}
	}
	return dst, nil
}
