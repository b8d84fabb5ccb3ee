package gofunc

import (
	"bytes"
	"fmt"
	"reflect"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/mpreg/mpreg/codec"
	"github.com/mpreg/mpreg/internal/cborhead"
	"github.com/mpreg/mpreg/internal/hook/protohook"
	"github.com/mpreg/mpreg/internal/marshaler"
	"github.com/mpreg/mpreg/internal/wire"
)

// checkLoss returns an error if arg, encoded as v, contains a struct that holds data but has no
// encodable field, and so would arrive empty.
func checkLoss(v codec.Value, arg any) error {
	if !mayHaveEmptyObject(v) {
		return nil
	}
	s := lossSearch{inCBOR: wire.IsCBORBased(v.Codec())}
	if lost := s.search(reflect.ValueOf(arg), false); lost != nil {
		return lost
	}
	return nil
}

// mayHaveEmptyObject is a cheap filter that spares most values the search. It is false for a custom
// codec, which may well encode unexported fields.
func mayHaveEmptyObject(v codec.Value) bool {
	const emptyMap = cborhead.Map
	if wire.IsCBORBased(v.Codec()) {
		return bytes.IndexByte(v.Bytes(), emptyMap) >= 0
	}
	return matchesText(v, func(text []byte) bool { return bytes.Contains(text, []byte("{}")) })
}

// lossError reports a struct that would arrive empty.
type lossError struct {
	typ  reflect.Type
	path string // within the argument, such as .Owner[0]
}

func (l *lossError) Error() string {
	what, hint := fmt.Sprintf("type %s", l.typ), "export its fields or implement MarshalJSON"
	if l.path != "" {
		what = fmt.Sprintf("value at %s (%s)", strings.TrimPrefix(l.path, "."), l.typ)
		hint = `export its fields, implement MarshalJSON, or omit it with the tag json:"-"`
	}
	if marshaler.Of(l.typ).MarshalsBinary {
		hint = "send the result of its MarshalBinary method instead"
	}
	return fmt.Sprintf("%s has no encodable fields and would arrive empty; %s", what, hint)
}

// prepend adds a step to the front of the path.
func (l *lossError) prepend(step string) *lossError {
	l.path = step + l.path
	return l
}

// lossSearch walks a value that was encoded successfully. It still limits its depth, because parts
// that only the other codec encodes may be cyclic.
type lossSearch struct {
	inCBOR bool
	depth  int
}

// searchPlan describes how to search the values of a type.
type searchPlan struct {
	mayLose bool          // some part may arrive empty
	empty   bool          // a struct without encodable fields
	fields  []codec.Field // the fields to search
}

type typeInCodec struct {
	typ    reflect.Type // not embedded, because its MethodByName would keep the linker from removing unused methods
	inCBOR bool
}

// searchPlans caches planFor: typeInCodec → *searchPlan.
var searchPlans sync.Map

func (s *lossSearch) planFor(t reflect.Type) *searchPlan {
	key := typeInCodec{t, s.inCBOR}
	if known, ok := searchPlans.Load(key); ok {
		return known.(*searchPlan) //nolint:forcetypeassert // the map holds nothing else
	}
	plan := &searchPlan{mayLose: s.mayLose(t, make(map[reflect.Type]bool))}
	if plan.mayLose && t.Kind() == reflect.Struct {
		for _, f := range codec.Fields(t) {
			if s.mayLose(f.Type, make(map[reflect.Type]bool)) {
				plan.fields = append(plan.fields, f)
			}
		}
		plan.empty = len(plan.fields) == 0
	}
	searchPlans.Store(key, plan)
	return plan
}

// mayLose reports whether a value of type t may have a part that arrives empty.
func (s *lossSearch) mayLose(t reflect.Type, seen map[reflect.Type]bool) bool {
	if seen[t] {
		return false
	}
	seen[t] = true
	if t.Kind() == reflect.Interface {
		return true
	}
	usesCBORMethod := s.inCBOR && marshaler.Of(t).EncodeCBOR == marshaler.CBOR
	if usesCBORMethod || marshalsItself(t, toEncode) || t.Implements(errorType) {
		return false
	}
	switch t.Kind() {
	case reflect.Pointer, reflect.Slice, reflect.Array, reflect.Map:
		return s.mayLose(t.Elem(), seen)
	case reflect.Struct:
		fields := codec.Fields(t)
		for _, f := range fields {
			if s.mayLose(f.Type, seen) {
				return true
			}
		}
		return len(fields) == 0 && t.NumField() > 0 && !protohook.IsMessage(t)
	}
	return false
}

// search returns the first part of v that would arrive empty, or nil. inField is set below a struct
// field.
func (s *lossSearch) search(v reflect.Value, inField bool) *lossError {
	if !v.IsValid() || s.depth > codec.MaxDepth {
		return nil
	}
	plan := s.planFor(v.Type())
	if !plan.mayLose {
		return nil
	}
	s.depth++
	defer func() { s.depth-- }()
	switch v.Kind() {
	case reflect.Pointer, reflect.Interface:
		return s.search(v.Elem(), inField)
	case reflect.Slice, reflect.Array:
		for i := range v.Len() {
			if lost := s.search(v.Index(i), inField); lost != nil {
				return lost.prepend("[" + strconv.Itoa(i) + "]")
			}
		}
	case reflect.Map:
		for entries := v.MapRange(); entries.Next(); {
			if lost := s.search(entries.Value(), inField); lost != nil {
				return lost.prepend(fmt.Sprintf("[%v]", entries.Key()))
			}
		}
	case reflect.Struct:
		if plan.empty && (inField && hasContent(v) || !inField && !v.IsZero()) {
			return &lossError{typ: v.Type()}
		}
		for _, f := range plan.fields {
			part, err := v.FieldByIndexErr(f.Index)
			if err != nil {
				continue // promoted through a nil embedded pointer
			}
			if lost := s.search(part, true); lost != nil {
				return lost.prepend("." + f.Name)
			}
		}
	}
	return nil
}

// hasContent reports whether v, a struct without encodable fields, holds data. Locks and
// process-local helpers such as loggers often sit next to data fields, and do not count.
func hasContent(v reflect.Value) bool {
	t := v.Type()
	switch {
	case t == reflect.TypeFor[sync.Map]():
		return !v.IsZero()
	case t.PkgPath() == "sync" || isProcessLocal(t):
		return false
	case t == reflect.TypeFor[time.Location]() && v.CanAddr():
		zone, _ := reflect.TypeAssert[*time.Location](v.Addr())
		return !v.IsZero() && zone.String() != time.UTC.String() // an empty Location is UTC
	}
	for i := range v.NumField() {
		if t.Field(i).Tag.Get("json") == "-" {
			continue
		}
		switch f := v.Field(i); f.Kind() {
		case reflect.Struct:
			if hasContent(f) {
				return true
			}
		case reflect.Slice, reflect.Map:
			if f.Len() > 0 {
				return true
			}
		default:
			if !f.IsZero() {
				return true
			}
		}
	}
	return false
}

// isProcessLocal reports whether the struct t holds a function, a channel or a non-empty interface.
func isProcessLocal(t reflect.Type) bool {
	for f := range t.Fields() {
		switch f.Type.Kind() {
		case reflect.Func, reflect.Chan:
			return true
		case reflect.Interface:
			if f.Type.NumMethod() > 0 {
				return true
			}
		}
	}
	return false
}
