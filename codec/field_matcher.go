package codec

import (
	"bytes"
	"maps"
	"reflect"
	"slices"
)

// fieldMatcher resolves keys that match the same field, such as {"X":1,"x":2} for a field X.
// An exact match wins over a case-insensitive one. Ties go to the key that sorts last in
// CBOR, because transcoding loses the JSON order.
type fieldMatcher struct {
	*decoder
	*target
	offsets  [32]int       // offset of each field's key, or 0 if not seen
	overflow map[int]int   // the same for fields from 32 on
	failed   map[int]error // deferred errors of values that may be superseded
}

// accept reports whether the key at start is the best match for field n so far. If so, it
// clears any value decoded from a different key.
func (f *fieldMatcher) accept(n, start int, within reflect.Value) bool {
	before := f.offset(n)
	if before > 0 {
		a, _ := f.keyBytes(before)
		b, _ := f.keyBytes(start)
		if !bytes.Equal(a, b) { // identical keys merge and the last wins, as in encoding/json
			if !f.outranks(string(b), string(a)) {
				return false
			}
			f.clear(n, within)
		}
		delete(f.failed, n)
	}
	if n < len(f.offsets) {
		f.offsets[n] = start
		return true
	}
	if f.overflow == nil {
		f.overflow = make(map[int]int)
	}
	f.overflow[n] = start
	return true
}

func (f *fieldMatcher) offset(n int) int {
	if n < len(f.offsets) {
		return f.offsets[n]
	}
	return f.overflow[n]
}

// outranks reports whether key takes precedence over another key for the same field.
func (f *fieldMatcher) outranks(key, other string) bool {
	_, isExact := f.byKey[key]
	_, otherIsExact := f.byKey[other]
	if isExact != otherIsExact {
		return isExact
	}
	return compareCBORText(key, other) > 0
}

// clear sets the field n of a struct to its zero value.
func (f *fieldMatcher) clear(n int, within reflect.Value) {
	if field, err := within.FieldByIndexErr(f.target.fields[n].Index); err == nil && field.CanSet() {
		field.SetZero()
	}
}

// maxDeferred limits deferred errors, because skipping each failed value rescans it.
const maxDeferred = 16

// deferError records the error of field n in case a better key follows. It reports false if
// key is an exact match or the limit is reached.
func (f *fieldMatcher) deferError(n int, key []byte, err error) bool {
	if _, isExact := f.byKey[string(key)]; isExact || f.deferred == maxDeferred {
		return false
	}
	f.deferred++
	if f.failed == nil {
		f.failed = make(map[int]error)
	}
	f.failed[n] = err
	return true
}

// firstError returns the deferred error of the first failed field, if any.
func (f *fieldMatcher) firstError() error {
	if len(f.failed) == 0 {
		return nil
	}
	return f.failed[slices.Min(slices.Collect(maps.Keys(f.failed)))]
}
