package codec

import (
	"reflect"
	"slices"
	"strconv"
	"strings"
)

// mapEntry is a key of a map and the index of its value. An integer key is already encoded: as a
// CBOR item, or as decimal digits for JSON.
type mapEntry struct {
	key   string
	index int
}

// sortedEntries appends the entries of the map v to entries, in the order in which the codec
// writes them. It copies the values into one slice, because reflect would allocate for each.
func (p *fastType) sortedEntries(entries []mapEntry, v reflect.Value, inCBOR bool) (_ []mapEntry, values reflect.Value) {
	n := v.Len()
	if n == 0 {
		return entries, values
	}
	entries, values = slices.Grow(entries, n), reflect.MakeSlice(p.values, n, n)
	key := reflect.New(v.Type().Key()).Elem()
	for iter := v.MapRange(); iter.Next(); {
		key.SetIterKey(iter)
		values.Index(len(entries)).SetIterValue(iter)
		entries = append(entries, mapEntry{entryKey(key, inCBOR), len(entries)})
	}
	compare := strings.Compare
	if inCBOR && p.key.kind == reflect.String {
		compare = compareCBORText
	}
	slices.SortFunc(entries, func(a, b mapEntry) int { return compare(a.key, b.key) })
	return entries, values
}

func entryKey(key reflect.Value, inCBOR bool) string {
	switch {
	case key.Kind() == reflect.String:
		return key.String()
	case inCBOR:
		var head [maxHead]byte
		return string(appendCBORInteger(head[:0], key))
	case key.CanInt():
		return strconv.FormatInt(key.Int(), 10)
	}
	return strconv.FormatUint(key.Uint(), 10)
}

// mapBuilder collects the entries of a decoded map. The decoder sets key and elem, then calls add.
type mapBuilder struct{ result, key, elem reflect.Value }

// newMapBuilder starts a map of type t for n entries. n need not be trustworthy.
func newMapBuilder(t reflect.Type, n int) mapBuilder {
	const maxHint = 1024
	return mapBuilder{
		result: reflect.MakeMapWithSize(t, min(n, maxHint)),
		key:    reflect.New(t.Key()).Elem(),
		elem:   reflect.New(t.Elem()).Elem(),
	}
}

func (b *mapBuilder) add() {
	b.result.SetMapIndex(b.key, b.elem)
	b.elem.SetZero() // or the next value would be decoded into this one
}

// maxPlainDepth limits the nesting of plain trees, and so stops at cycles.
const maxPlainDepth = 32

// isPlainTree reports whether x has only types that are encoded the same on their own as in a
// field of type any, and nests at most left levels. That is not so for []float64, for example.
func isPlainTree(x any, left int) bool {
	switch x := x.(type) {
	case nil, bool, string, int, int64, uint64, float64:
		return true
	case []string, map[string]string:
		return left > 0
	case []any:
		return left > 0 && !slices.ContainsFunc(x, func(elem any) bool { return !isPlainTree(elem, left-1) })
	case map[string]any:
		for _, elem := range x {
			if left == 0 || !isPlainTree(elem, left-1) {
				return false
			}
		}
		return left > 0
	}
	return false
}

// setAny stores x in the interface v.
func setAny(v reflect.Value, x any) {
	if x == nil {
		v.SetZero()
	} else {
		v.Set(reflect.ValueOf(x))
	}
}
