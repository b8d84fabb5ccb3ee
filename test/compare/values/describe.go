package main

import (
	"errors"
	"fmt"
	"hash/crc32"
	"math/big"
	"net/netip"
	"reflect"
	"slices"
	"strings"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/mpreg/mpreg"
)

// A view describes what each kind of receiver got. It has one text for each half of a pair, or one for the whole value.
type view map[string][]string

// join appends the texts of other to those of v, and returns v.
func (v view) join(other view) view {
	for receiver, texts := range other {
		v[receiver] = append(v[receiver], texts...)
	}
	return v
}

// goReceivers are the keys of the views that [see] returns.
var goReceivers = []string{"typed", "any"}

// see decodes a value as a receiver with the sender's types would, and as one without types.
func see(in input, decode func(dst any) error) view {
	return view{
		"typed": decodeAs(in, reflect.TypeOf(in.declared), decode),
		"any":   decodeAs(in, reflect.TypeFor[any](), decode),
	}
}

func decodeAs(in input, t reflect.Type, decode func(dst any) error) []string {
	dst := reflect.New(t)
	if err := decode(dst.Interface()); err != nil {
		return []string{"error: does not decode"}
	}
	return describeArrival(in, dst.Elem().Interface())
}

// describeArrival marks what has arrived intact, so that a reader of two outcomes can tell which is the right one.
func describeArrival(in input, got any) []string {
	texts := describeHalves(in, got)
	for i, sent := range describeHalves(in, in.declared)[:len(texts)] {
		if texts[i] == sent {
			texts[i] = "intact " + sent
		}
		texts[i] = abbreviate(texts[i])
	}
	return texts
}

// abbreviate replaces most of a long text with its length and checksum.
func abbreviate(text string) string {
	if len(text) <= 1000 {
		return text
	}
	return fmt.Sprintf("%.60s... (%d bytes, checksum %08x)", text, len(text), crc32.ChecksumIEEE([]byte(text)))
}

func describeHalves(in input, x any) []string {
	v := reflect.ValueOf(x)
	object, isObject := x.(map[string]any)
	switch {
	case in.isPair() && isObject:
		return []string{describe(reflect.ValueOf(object["A"])), describe(reflect.ValueOf(object["B"]))}
	case in.isPair() && v.Kind() == reflect.Struct:
		return []string{describe(v.Field(0)), describe(v.Field(1))}
	}
	return []string{describe(v)}
}

// describe prints a value on one line, with the types of its scalars and without addresses. It ignores the value's own
// marshal methods, which could hide a loss.
func describe(v reflect.Value) string {
	if !v.IsValid() {
		return "nil"
	}
	if text, ok := describeOpaque(v); ok {
		return text
	}
	switch v.Kind() {
	case reflect.Pointer, reflect.Interface:
		return describe(v.Elem())
	case reflect.Struct:
		var fields []string
		for field, value := range v.Fields() {
			fields = append(fields, field.Name+":"+describe(value))
		}
		return "{" + strings.Join(fields, " ") + "}"
	case reflect.Map, reflect.Slice, reflect.Array:
		return describeCollection(v)
	case reflect.String:
		return fmt.Sprintf("%+q", v.String())
	}
	return fmt.Sprintf("%s(%v)", v.Kind(), v)
}

// describeOpaque describes the types whose fields can differ between equal values.
func describeOpaque(v reflect.Value) (string, bool) {
	if !v.CanInterface() {
		return "", false
	}
	switch x := v.Interface().(type) {
	case time.Time:
		return "time(" + x.Format(time.RFC3339Nano) + ")", true
	case *big.Int, *big.Float, netip.Addr:
		return fmt.Sprintf("%T(%v)", x, x), true
	case proto.Message:
		data, _ := proto.MarshalOptions{Deterministic: true}.Marshal(x) // a failure shows as an empty message
		return fmt.Sprintf("proto(%x)", data), true
	}
	return "", false
}

func describeCollection(v reflect.Value) string {
	if v.Kind() != reflect.Array && v.IsNil() {
		return "nil"
	}
	if v.Kind() == reflect.Slice && v.Type().Elem().Kind() == reflect.Uint8 {
		return fmt.Sprintf("bytes(%+q)", v.Bytes())
	}
	var parts []string
	for key, element := range v.Seq2() {
		part := describe(element)
		if v.Kind() == reflect.Map {
			part = describe(key) + ":" + part
		}
		parts = append(parts, part)
	}
	if v.Kind() == reflect.Map {
		slices.Sort(parts)
		return "{" + strings.Join(parts, " ") + "}"
	}
	return "[" + strings.Join(parts, " ") + "]"
}

// describeError gives only the code of an error, because its wording may change.
func describeError(err error) string {
	if e, ok := errors.AsType[*mpreg.Error](err); ok {
		return "error: " + e.Code.String()
	}
	return "error: without a code"
}
