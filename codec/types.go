package codec

import (
	"cmp"
	"errors"
	"math"
	"math/big"
	"reflect"
	"slices"
	"sync"
)

// typeSet determines, for one codec and direction, which types need their values walked:
// those that contain interfaces, whose dynamic types are unknown, and recursive types if
// walkRecursive is set. It caches the results and is safe for concurrent use.
type typeSet struct {
	inCBOR        bool           // fields have the names and options of CBOR
	opaque        []reflect.Type // interfaces: a type that implements one encodes or decodes itself
	walkRecursive bool           // walk recursive types too
	cache         sync.Map       // reflect.Type → *typeInfo

	// special reports whether the library would ignore the preferred marshal method of an
	// opaque type. It is nil if there are no such types.
	special func(t reflect.Type) bool
	// addressableOK is set if addressable values of special types are encoded correctly.
	addressableOK bool
	// changesKind reports whether the library would change the kind of a value held in an interface.
	changesKind func(v reflect.Value) bool
	// keepEmpty is set if the library applies omitempty differently to types with marshal
	// methods.
	keepEmpty bool
	// custom holds codec-specific encodings, in addition to those of sharedEncoding.
	custom map[reflect.Type]*customEncoding
}

// typeInfo is the cached analysis of one type.
type typeInfo struct {
	needsWalk      bool // values of this type have to be walked
	special        bool // see typeSet.special
	fieldlessError bool // an error that the library would encode as an empty object
	custom         *customEncoding
	fields         [][]int // struct fields to walk, including promoted ones
	empty          [][]int // omitempty fields that the library would encode even when empty
}

// of returns the typeInfo of t.
func (s *typeSet) of(t reflect.Type) *typeInfo {
	if cached, ok := s.cache.Load(t); ok {
		return cached.(*typeInfo) //nolint:forcetypeassert // the map holds nothing else
	}
	info := &typeInfo{needsWalk: s.needsWalk(t, make(map[reflect.Type]bool)), special: s.isSpecial(t), fieldlessError: s.isFieldlessError(t), custom: s.customOf(t)}
	if info.needsWalk && t.Kind() == reflect.Struct && info.custom == nil {
		for _, f := range fieldsOf(t, s.inCBOR) {
			if s.needsWalk(f.Type, make(map[reflect.Type]bool)) {
				info.fields = append(info.fields, f.Index)
			}
			if s.keepsEmpty(&f) {
				info.empty = append(info.empty, f.Index)
			}
		}
	}
	s.cache.Store(t, info)
	return info
}

// needsWalk reports whether values of t must be walked, by searching its component types. seen
// holds the visited types. An entry is true while its type is being searched, so meeting it
// again means that the type is recursive.
func (s *typeSet) needsWalk(t reflect.Type, seen map[reflect.Type]bool) bool {
	if inside, ok := seen[t]; ok {
		return inside && s.walkRecursive
	}
	if s.customOf(t) != nil {
		return true
	}
	if s.isOpaque(t) {
		return s.isSpecial(t)
	}
	seen[t] = true
	defer func() { seen[t] = false }()
	switch t.Kind() {
	case reflect.Interface:
		return true
	case reflect.Pointer, reflect.Slice:
		// These elements are always addressable.
		return (!s.addressableOK || !s.isSpecial(t.Elem())) && s.needsWalk(t.Elem(), seen)
	case reflect.Array:
		return s.needsWalk(t.Elem(), seen)
	case reflect.Map:
		return s.needsWalk(t.Key(), seen) || s.needsWalk(t.Elem(), seen)
	case reflect.Struct:
		for _, f := range fieldsOf(t, s.inCBOR) {
			if s.keepsEmpty(&f) || s.needsWalk(f.Type, seen) {
				return true
			}
		}
	}
	return false
}

// isOpaque reports whether t encodes or decodes itself. It is false for an interface,
// even if that has the methods: the value that it holds decides.
func (s *typeSet) isOpaque(t reflect.Type) bool {
	if t.Kind() == reflect.Interface {
		return false
	}
	return slices.ContainsFunc(s.opaque, reflect.PointerTo(t).Implements)
}

func (s *typeSet) isSpecial(t reflect.Type) bool {
	return s.special != nil && s.isOpaque(t) && s.special(t)
}

// isFieldlessError reports whether t is an error whose message the library would lose: a struct
// without exported fields, or a pointer to one, like those of package errors.
func (s *typeSet) isFieldlessError(t reflect.Type) bool {
	if !t.Implements(errorType) || t.Kind() == reflect.Interface || s.isOpaque(t) {
		return false
	}
	if t.Kind() == reflect.Pointer {
		t = t.Elem()
	}
	return t.Kind() == reflect.Struct && !s.isOpaque(t) && len(Fields(t)) == 0
}

// customOf returns the custom encoding of t, or nil if the library encodes it.
func (s *typeSet) customOf(t reflect.Type) *customEncoding {
	if custom, ok := s.custom[t]; ok {
		return custom
	}
	if promotedField(t) >= 0 {
		return promotedEncoding
	}
	return cmp.Or(messageEncoding(t, s.inCBOR), sharedEncoding(t))
}

// keepsEmpty reports whether the library encodes an empty f despite omitempty. The CBOR
// library tests the output of the marshal method, not the value.
func (s *typeSet) keepsEmpty(f *Field) bool {
	k := f.Type.Kind() // the codecs agree on structs (never empty) and nil pointers (empty)
	return s.keepEmpty && f.OmitEmpty && k != reflect.Struct && k != reflect.Pointer && s.isOpaque(f.Type)
}

// fieldAt returns a field of struct v, or false if an embedded pointer on its path is nil.
func fieldAt(v reflect.Value, index []int) (reflect.Value, bool) {
	for n, i := range index {
		if n > 0 && v.Kind() == reflect.Pointer {
			if v.IsNil() {
				return v, false
			}
			v = v.Elem()
		}
		v = v.Field(i)
	}
	return v, true
}

// maxHops bounds the steps of a walk. A level of nesting takes up to four steps: a
// slice, an interface in it, a pointer in the interface, and a struct.
const maxHops = 4 * MaxDepth

// errExpand signals that the library would encode a value incorrectly, so an expander must
// decompose it.
var errExpand = errors.New("value contains a type that needs custom encoding")

// check walks v before the library encodes it. It returns errCyclic if the library might
// recurse forever, and errExpand if it would lose data.
func (s *typeSet) check(v reflect.Value, hops int) error {
	info := s.of(v.Type())
	if info.custom != nil {
		if err := info.custom.check(v); err != nil || !info.special {
			return err
		}
	}
	if info.fieldlessError || info.special && (!s.addressableOK || !v.CanAddr()) {
		return errExpand
	}
	if !info.needsWalk || info.special {
		return nil
	}
	if hops > maxHops {
		return errCyclic
	}
	switch v.Kind() {
	case reflect.Pointer, reflect.Interface:
		if v.IsNil() {
			return nil
		}
		if v.Kind() == reflect.Interface && s.changesKind(v.Elem()) {
			return errExpand
		}
		return s.check(v.Elem(), hops+1)
	case reflect.Slice, reflect.Array:
		for i := range v.Len() {
			if err := s.check(v.Index(i), hops+1); err != nil {
				return err
			}
		}
	case reflect.Map:
		for entries := v.MapRange(); entries.Next(); {
			if err := s.checkKey(entries.Key(), hops+1); err != nil {
				return err
			}
			if err := s.check(entries.Value(), hops+1); err != nil {
				return err
			}
		}
	case reflect.Struct:
		for _, index := range info.empty {
			if f, ok := fieldAt(v, index); ok && isEmpty(f) {
				return errExpand
			}
		}
		for _, index := range info.fields {
			if f, ok := fieldAt(v, index); ok {
				if err := s.check(f, hops+1); err != nil {
					return err
				}
			}
		}
	}
	return nil
}

func (s *typeSet) checkKey(v reflect.Value, hops int) error {
	switch custom := s.of(v.Type()).custom; {
	case custom == nil:
		return s.check(v, hops)
	case custom.key == nil:
		return nil
	default:
		return custom.key(v)
	}
}

func isIntegralFloat(v reflect.Value) bool { return v.CanFloat() && v.Float() == math.Trunc(v.Float()) }

// normalize walks v after a library decoded into it. It replaces the values in
// interfaces by the values that fix returns for them.
func (s *typeSet) normalize(v reflect.Value, hops int, fix func(any, int) (any, error)) error {
	info := s.of(v.Type())
	if !info.needsWalk {
		return nil
	}
	if hops > maxHops {
		return errCyclic // only if the destination was cyclic before
	}
	switch v.Kind() {
	case reflect.Pointer:
		if !v.IsNil() {
			return s.normalize(v.Elem(), hops+1, fix)
		}
	case reflect.Interface:
		return s.normalizeInterface(v, hops, fix)
	case reflect.Slice, reflect.Array:
		for i := range v.Len() {
			if err := s.normalize(v.Index(i), hops+1, fix); err != nil {
				return err
			}
		}
	case reflect.Map:
		return s.normalizeMap(v, hops, fix)
	case reflect.Struct:
		for _, index := range info.fields {
			if f, ok := fieldAt(v, index); ok {
				if err := s.normalize(f, hops+1, fix); err != nil {
					return err
				}
			}
		}
	}
	return nil
}

func (s *typeSet) normalizeInterface(v reflect.Value, hops int, fix func(any, int) (any, error)) error {
	if v.IsNil() || !v.CanSet() {
		return nil
	}
	held := v.Elem()
	if _, isInt := reflect.TypeAssert[*big.Int](held); held.Kind() == reflect.Pointer && !isInt {
		return s.normalize(held, hops+1, fix) // the pointer was there before, and the library decoded into it
	}
	x, err := fix(held.Interface(), MaxDepth)
	if err != nil {
		return err
	}
	if x == nil {
		v.SetZero()
	} else if fixed := reflect.ValueOf(x); fixed.Type().AssignableTo(v.Type()) {
		v.Set(fixed)
	}
	return nil
}

// normalizeMap normalizes copies of the keys and values and stores them back, because map
// entries are not addressable.
func (s *typeSet) normalizeMap(v reflect.Value, hops int, fix func(any, int) (any, error)) error {
	key, elem := reflect.New(v.Type().Key()).Elem(), reflect.New(v.Type().Elem()).Elem()
	count := v.Len()
	for entries := v.MapRange(); entries.Next(); {
		key.SetIterKey(entries)
		elem.SetIterValue(entries)
		if !key.Equal(key) {
			continue // a value under NaN can't be replaced
		}
		if err := s.normalize(elem, hops+1, fix); err != nil {
			return err
		}
		if s.of(key.Type()).needsWalk {
			if err := s.normalize(key, hops+1, fix); err != nil {
				return err
			}
			if _, isInt := reflect.TypeAssert[*big.Int](key); isInt {
				return errMapKey // pointers to equal integers would be different keys
			}
			v.SetMapIndex(entries.Key(), reflect.Value{})
		}
		v.SetMapIndex(key, elem)
	}
	if v.Len() < count {
		return errDuplicateKey
	}
	return nil
}
