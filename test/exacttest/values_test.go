package exacttest

import (
	"fmt"
	"math/big"
	"math/rand/v2"
	"net"
	"net/netip"
	"net/url"
	"reflect"
	"slices"
	"strings"
	"time"
)

// opaque returns a random value of a type whose parts are not accessible or not arbitrary, or nil for other types.
func opaque(r *rand.Rand, t reflect.Type) any {
	switch t {
	case reflect.TypeFor[Time]():
		return time.Unix(0, r.Int64()).In(oneOf(r, time.UTC, time.FixedZone("", -9000)))
	case reflect.TypeFor[BigInt]():
		return *new(big.Int).Lsh(big.NewInt(r.Int64()), 40)
	case reflect.TypeFor[URL]():
		return url.URL{Scheme: "https", User: url.UserPassword("ada", fmt.Sprint(r.Int())), Host: "example.com"}
	case reflect.TypeFor[Addr]():
		return netip.AddrFrom4([4]byte{10, 0, 0, byte(r.Int())})
	case reflect.TypeFor[IP]():
		return oneOf(r, net.IPv4(10, 0, 0, byte(r.Int())), net.ParseIP("2001:db8::1"))
	case reflect.TypeFor[RawMessage]():
		return RawMessage(oneOf(r, "", "null", " null\n", `{"a":1}`, `{"b": [1, 2], "a": "<\u00fc>"}`, "1.0", "1E+2", "-0", "[]\n", "\t\"a\"\r\n", `"text"`))
	case reflect.TypeFor[Number]():
		return oneOf[Number](r, "0", "-12", "1.50", "1e3", "123456789012345678901234567890")
	case reflect.TypeFor[Status]():
		return oneOf[Status](r, 1, 2)
	case reflect.TypeFor[Color]():
		return oneOf[Color](r, 1, 2)
	}
	return nil
}

func oneOf[T any](r *rand.Rand, choices ...T) T { return choices[r.IntN(len(choices))] }

// parts returns the fields of a struct other than locks, or the elements of a list.
func parts(v reflect.Value) (list []reflect.Value) {
	if v.Kind() != reflect.Struct {
		for i := range v.Len() {
			list = append(list, v.Index(i))
		}
		return list
	}
	for f, value := range v.Fields() {
		if f.Type != reflect.TypeFor[Mutex]() {
			list = append(list, value)
		}
	}
	return list
}

func sortedKeys(v reflect.Value) []reflect.Value {
	text := func(key reflect.Value) string { return fmt.Sprintf("%#v", key) }
	return slices.SortedFunc(v.Seq(), func(a, b reflect.Value) int { return strings.Compare(text(a), text(b)) })
}

func random(r *rand.Rand, t reflect.Type, depth int) reflect.Value {
	v := reflect.New(t).Elem()
	fill(r, v, depth)
	return v
}

// dynamic returns a value that a generated client allows in an any, which excludes a nil list or map. Half of them are lists
// and maps, because a method can change the caller's value only through those.
func dynamic(r *rand.Rand, depth int) reflect.Value {
	examples := []any{false, "", int64(0), 0.0}
	if r.IntN(2) == 0 {
		examples = []any{[]any{}, map[string]any{}}
	}
	example := reflect.ValueOf(oneOf(r, examples...))
	if v := random(r, example.Type(), depth); !v.IsZero() {
		return v
	}
	return example
}

// fill assigns a random value to v.
func fill(r *rand.Rand, v reflect.Value, depth int) {
	t := v.Type()
	if v.CanSet() && (depth <= 0 || r.IntN(5) == 0) {
		v.SetZero()
		return
	}
	if x := opaque(r, t); x != nil {
		v.Set(reflect.ValueOf(x))
		return
	}
	switch kind := t.Kind(); {
	case kind == reflect.Bool:
		v.SetBool(true)
	case kind == reflect.String:
		v.SetString(oneOf(r, "a", "*", "ü.<b>", "1", "null", `"q"`, "a,\t\r\n"))
	case v.CanInt():
		v.SetInt(int64(r.Uint64()) >> (64 - t.Bits()))
	case v.CanUint():
		v.SetUint(r.Uint64() >> (64 - t.Bits()))
	case v.CanFloat():
		v.SetFloat(oneOf(r, 1, -0.1, 1e30))
	case kind == reflect.Interface:
		v.Set(dynamic(r, depth))
	case kind == reflect.Pointer:
		v.Set(random(r, t.Elem(), depth-1).Addr())
	case kind == reflect.Map:
		v.Set(reflect.MakeMap(t))
		for range r.IntN(3) {
			v.SetMapIndex(random(r, t.Key(), 2), random(r, t.Elem(), depth-1))
		}
	default:
		if kind == reflect.Slice {
			n := r.IntN(3)
			v.Set(reflect.MakeSlice(t, n, n))
		}
		for _, part := range parts(v) {
			fill(r, part, depth-1)
		}
	}
}

// edit leaves v alone, assigns it, or edits its parts.
func edit(r *rand.Rand, v reflect.Value) {
	switch choice := r.IntN(8); {
	case choice == 0:
		return
	case choice == 1 && v.CanSet(), opaque(r, v.Type()) != nil:
		fill(r, v, 3)
		return
	}
	switch v.Kind() {
	case reflect.Pointer:
		if !v.IsNil() {
			edit(r, v.Elem())
		}
	case reflect.Interface:
		if kind := v.Elem().Kind(); kind == reflect.Map || kind == reflect.Slice {
			edit(r, v.Elem())
		}
	case reflect.Map:
		editEntries(r, v)
	case reflect.Struct, reflect.Slice, reflect.Array:
		if v.Kind() == reflect.Slice { // this writes only to a copy, unless the slice has gained capacity on its way
			reflect.Append(v, reflect.Zero(v.Type().Elem())).Index(0).SetZero()
		}
		if v.Kind() == reflect.Slice && r.IntN(2) == 0 && rearrange(r, v) {
			return
		}
		for _, part := range parts(v) {
			edit(r, part)
		}
	default:
		fill(r, v, 1)
	}
}

// assignValues assigns some of the scalars and opaque values in v that are outside maps and interfaces.
func assignValues(r *rand.Rand, v reflect.Value) {
	switch kind := v.Kind(); {
	case opaque(r, v.Type()) != nil, kind == reflect.String, reflect.Bool <= kind && kind <= reflect.Float64:
		if r.IntN(2) == 0 {
			fill(r, v, 1)
		}
	case kind == reflect.Pointer:
		if !v.IsNil() {
			assignValues(r, v.Elem())
		}
	case kind == reflect.Struct, kind == reflect.Slice, kind == reflect.Array:
		for _, part := range parts(v) {
			assignValues(r, part)
		}
	}
}

// rearrange may shuffle or extend a slice of pointers or structs. It reports whether the elements must not be edited too: a
// struct that is moved and edited counts as new, so the references that a caller holds into it would differ.
func rearrange(r *rand.Rand, v reflect.Value) (done bool) {
	elem := v.Type().Elem()
	if elem.Kind() != reflect.Pointer && elem.Kind() != reflect.Struct || opaque(r, elem) != nil {
		return false
	}
	if v.CanSet() && r.IntN(2) == 0 {
		v.Set(reflect.Append(v, random(r, elem, 3)))
		v.SetCap(v.Len())
	}
	r.Shuffle(v.Len(), reflect.Swapper(v.Interface()))
	return elem.Kind() == reflect.Struct
}

func editEntries(r *rand.Rand, v reflect.Value) {
	if v.IsNil() {
		return
	}
	key := random(r, v.Type().Key(), 2)
	isNew := !v.MapIndex(key).IsValid()
	for _, key := range sortedKeys(v) {
		if r.IntN(4) == 0 {
			v.SetMapIndex(key, reflect.Value{})
			continue
		}
		elem := reflect.New(v.Type().Elem()).Elem()
		elem.Set(v.MapIndex(key))
		edit(r, elem)
		v.SetMapIndex(key, elem)
	}
	if isNew && r.IntN(2) == 0 {
		v.SetMapIndex(key, random(r, v.Type().Elem(), 2))
	}
}

// references returns the pointers, slices and maps within v, which a caller might hold during a call.
func references(v reflect.Value) (held []any) {
	if !v.IsValid() || opaque(rand.New(new(rand.PCG)), v.Type()) != nil {
		return nil
	}
	var inner []reflect.Value
	switch v.Kind() {
	case reflect.Pointer, reflect.Interface:
		inner = append(inner, v.Elem())
	case reflect.Map:
		for _, key := range sortedKeys(v) {
			inner = append(inner, v.MapIndex(key))
		}
	case reflect.Struct, reflect.Slice, reflect.Array:
		inner = parts(v)
	}
	if kind := v.Kind(); kind == reflect.Pointer || kind == reflect.Slice || kind == reflect.Map {
		held = append(held, v.Interface())
	}
	for _, part := range inner {
		held = append(held, references(part)...)
	}
	return held
}
