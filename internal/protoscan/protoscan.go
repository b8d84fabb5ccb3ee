// Package protoscan finds the protobuf messages in Go types and values, so that a sender can choose their encoding.
// It finds none unless the program imports package mpregproto.
package protoscan

import (
	"context"
	"reflect"
	"slices"
	"strings"

	"github.com/mpreg/mpreg/codec"
	"github.com/mpreg/mpreg/internal/hook/protohook"
	"github.com/mpreg/mpreg/internal/marshaler"
	"github.com/mpreg/mpreg/internal/typemap"
)

// contents describes the encoded parts of a type, at any depth.
type contents struct {
	messages     []string // full names; that of a dynamic message is empty
	hasInterface bool
	needsJSON    bool    // another part than a message may arrive differently in CBOR
	fields       [][]int // the indexes of a struct's own encoded fields
}

var cache typemap.Map[*contents]

func contentsOf(t reflect.Type) *contents {
	c, ok := cache.Load(t)
	if !ok {
		c = new(contents)
		c.add(t, map[reflect.Type]bool{})
		if t.Kind() == reflect.Struct {
			for _, f := range codec.Fields(t) {
				c.fields = append(c.fields, f.Index)
			}
		}
		cache.Add(t, c)
	}
	return c
}

func (c *contents) add(t reflect.Type, seen map[reflect.Type]bool) {
	if seen[t] {
		return
	}
	seen[t] = true
	switch kind := t.Kind(); {
	case protohook.IsBinaryMessage(t):
		c.messages = append(c.messages, protohook.Messages().Name(reflect.New(t).Interface()))
	case kind == reflect.Interface:
		c.hasInterface = true
		c.needsJSON = c.needsJSON || t != reflect.TypeFor[error]() && t != reflect.TypeFor[context.Context]()
	case kind == reflect.Pointer:
		c.add(t.Elem(), seen)
	case marshaler.Of(t).EncodeCBOR != marshaler.None: // a method decides what is sent
	case kind == reflect.Slice, kind == reflect.Array, kind == reflect.Map:
		c.add(t.Elem(), seen)
	case kind == reflect.Struct:
		for _, f := range codec.Fields(t) {
			c.add(f.Type, seen)
			c.needsJSON = c.needsJSON || f.Tag.Get("cbor") != "" || strings.Contains(f.Tag.Get("json"), ",string")
		}
	case kind == reflect.Func:
		for _, part := range slices.AppendSeq(slices.Collect(t.Ins()), t.Outs()) {
			c.add(part, seen)
		}
	}
}

// Names returns the full names of the messages that t declares, which must not be modified. The name of a dynamic message is
// empty. t may be nil, an iterator or the signature of a function.
func Names(t reflect.Type) []string {
	if t == nil || protohook.Messages() == nil {
		return nil
	}
	return contentsOf(t).messages
}

// Holds reports whether t declares a message.
func Holds(t reflect.Type) bool { return len(Names(t)) > 0 }

// SuitsCBOR reports whether the binary codec, which is CBOR around the messages, delivers the other parts of t as JSON does.
func SuitsCBOR(t reflect.Type) bool { return !contentsOf(t).needsJSON }

// HasUnknown reports whether x holds a message with unknown fields, which only the binary codec can carry.
func HasUnknown(x any) bool {
	if protohook.Messages() == nil {
		return false
	}
	s := search{left: maxParts}
	return s.inAny(x, codec.MaxDepth)
}

// maxParts exceeds the interfaces, pointers and lists of any value that fits a message of the default size. It ends the
// search in one whose parts are shared so often that no encoder accepts it.
const maxParts = 64 << 20

// A search ends early in a value that is cyclic or too large, and leaves its rejection to the encoder.
type search struct{ left int }

// enter reports whether the search may visit another part.
func (s *search) enter(depthLeft int) bool {
	s.left--
	if depthLeft < -codec.MaxDepth { // pointers count here, but not in an encoder
		s.left = -1
	}
	return s.left >= 0
}

// inAny avoids reflection for the values that JSON decodes to.
func (s *search) inAny(x any, depthLeft int) bool {
	switch x := x.(type) {
	case nil, bool, int, int64, float64, string, []byte:
		return false
	case []any:
		return s.enter(depthLeft) && slices.ContainsFunc(x, func(part any) bool { return s.inAny(part, depthLeft-1) })
	case map[string]any:
		for _, part := range x {
			if s.enter(depthLeft) && s.inAny(part, depthLeft-1) {
				return true
			}
		}
		return false
	}
	return s.in(reflect.ValueOf(x), depthLeft)
}

func (s *search) in(v reflect.Value, depthLeft int) bool {
	c := contentsOf(v.Type())
	if len(c.messages) == 0 && !c.hasInterface || !v.CanInterface() || !s.enter(depthLeft) {
		return false
	}
	switch v.Kind() {
	case reflect.Interface:
		return s.inAny(v.Interface(), depthLeft)
	case reflect.Pointer:
		return !v.IsNil() && s.in(v.Elem(), depthLeft-1)
	case reflect.Slice, reflect.Array, reflect.Map:
		return s.inElements(v, depthLeft-1)
	case reflect.Struct:
		if protohook.IsBinaryMessage(v.Type()) {
			return protohook.Messages().HasUnknown(marshaler.PointerTo(v).Interface())
		}
		for _, index := range c.fields {
			if field, err := v.FieldByIndexErr(index); err == nil && s.in(field, depthLeft-1) {
				return true
			}
		}
	}
	return false
}

func (s *search) inElements(v reflect.Value, depthLeft int) bool {
	if v.Kind() == reflect.Map {
		for entries := v.MapRange(); entries.Next(); {
			if s.in(entries.Value(), depthLeft) {
				return true
			}
		}
		return false
	}
	for i := range v.Len() {
		if s.in(v.Index(i), depthLeft) {
			return true
		}
	}
	return false
}
