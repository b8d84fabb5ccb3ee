package gofunc

import (
	"reflect"
	"sync/atomic"

	"github.com/mpreg/mpreg/codec"
	"github.com/mpreg/mpreg/internal/jsontext/packed"
	"github.com/mpreg/mpreg/internal/traits"
	"github.com/mpreg/mpreg/internal/typemap"
)

// A Packable is a type with the slices for which [wire.Packed] is faster than JSON. Its methods accept nil, which stands for any
// other type, and are safe for concurrent use.
type Packable struct {
	short, long atomic.Bool // such a result has arrived
}

// packables caches PackableOf.
var packables typemap.Map[*Packable]

// PackableOf returns the Packable of t, which may be nil.
func PackableOf(t reflect.Type) *Packable {
	if t == nil || t.Kind() <= reflect.Complex128 || t.Kind() == reflect.String {
		return nil
	}
	p, ok := packables.Load(t)
	if !ok {
		if containsType(t, isPackedSlice, valueType) {
			p = new(Packable)
		}
		packables.Add(t, p)
	}
	return p
}

// WorthAsking reports whether a call should accept a packed result. That adds a twentieth to the cost of a small call, so it is
// omitted while all results of the type have been short.
func (p *Packable) WorthAsking() bool { return p != nil && (p.long.Load() || !p.short.Load()) }

// Record notes the size of a result.
func (p *Packable) Record(v codec.Value) {
	if p == nil {
		return
	}
	seen := &p.short
	if len(v.Bytes()) >= packed.MinBytes {
		seen = &p.long
	}
	if !seen.Load() { // other processors read it
		seen.Store(true)
	}
}

func isPackedSlice(t reflect.Type) bool {
	if t.Kind() != reflect.Slice || traits.EncodesItself(t) {
		return false
	}
	element := t.Elem().Kind()
	return element == reflect.Uint8 || element == reflect.Float32 || element == reflect.Float64
}
