package outgoing

import (
	"fmt"
	"reflect"
	"strconv"

	"github.com/mpreg/mpreg/codec"
	"github.com/mpreg/mpreg/internal/traits"
)

// A part is a Go value, or a field or element of one at any depth.
type part struct {
	value  reflect.Value
	traits *traits.Type
	depth  int

	inField bool // The part is, or is within, a field of a struct.
}

// A step tells a search how to go on after it has visited a part.
type step uint8

const (
	descend step = iota // Search the parts of this part.
	skip                // Ignore them.
	stop                // This is the part that was sought.
)

func stopIf(found bool) step {
	if found {
		return stop
	}
	return skip
}

// find visits the parts of p whose types contain a wanted trait, outermost first. If visit stops at a part, find
// returns its path, such as ".Owner[0]". It looks into interfaces only if [traits.Interface] is wanted.
//
// p has been encoded, but the depth needs a limit all the same: a part that only the other codec encodes may be cyclic.
func (p part) find(wanted traits.Set, visit func(part) step) (path string, found bool) {
	v := p.value
	if !v.IsValid() || !p.traits.All.Has(wanted) || p.depth > codec.MaxDepth {
		return "", false
	}
	if next := visit(p); next != descend {
		return "", next == stop
	}
	findIn := func(inner reflect.Value, t *traits.Type) (string, bool) {
		return part{inner, t, p.depth + 1, p.inField || v.Kind() == reflect.Struct}.find(wanted, visit)
	}
	switch elem := p.traits.Elem; {
	case v.Kind() == reflect.Interface && !v.IsNil():
		return findIn(v.Elem(), traits.Of(v.Elem().Type()))
	case v.Kind() == reflect.Struct:
		for _, f := range p.traits.Fields {
			field, _ := v.FieldByIndexErr(f.Index) // invalid behind a nil embedded pointer
			if path, found := findIn(field, f.Traits); found {
				return "." + f.Name + path, true
			}
		}
	case elem == nil:
	case v.Kind() == reflect.Pointer:
		return findIn(v.Elem(), elem)
	case v.Kind() == reflect.Map:
		for entries := v.MapRange(); entries.Next(); {
			if path, found := findIn(entries.Value(), elem); found {
				return fmt.Sprintf("[%v]%s", entries.Key(), path), true
			}
		}
	default:
		for i := range v.Len() {
			if path, found := findIn(v.Index(i), elem); found {
				return "[" + strconv.Itoa(i) + "]" + path, true
			}
		}
	}
	return "", false
}
