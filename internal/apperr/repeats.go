package apperr

import (
	"errors"
	"maps"
	"reflect"
	"slices"

	"github.com/mpreg/mpreg/codec"
	"github.com/mpreg/mpreg/internal/rpcerr"
)

// The details "data" and "wraps" describe the first error of each code, and released readers rely on there being only
// one. Further errors with the same code, such as one for each invalid field, travel in [rpcerr.DetailRepeats].

const (
	// maxRepeats and maxRepeatBytes limit the entries of that detail, and their JSON.
	maxRepeats     = 100
	maxRepeatBytes = 64 << 10

	// maxCandidates limits the errors that are encoded to find those entries. It exceeds maxRepeats because equal errors
	// share an entry.
	maxCandidates = 10 * maxRepeats
)

// An entry describes one application error. Its data is nil for a sentinel.
type entry struct {
	code rpcerr.Code
	data any
}

// object returns e as an element of the detail "wraps" or "wraps_more".
func (e entry) object() map[string]any {
	object := map[string]any{"code": int64(e.code)}
	if e.data != nil {
		maps.Copy(object, detailsFor(e.data))
	}
	return object
}

// text returns e in JSON, or "" if it cannot be encoded.
func (e entry) text() string {
	defer ignorePanic() // an application may have built the details
	text, _ := codec.JSON{}.Append(nil, e.object())
	return string(text)
}

// repeatsOf returns the detail "wraps_more" for err, whose first error of each code is in first.
func repeatsOf(err error, first carried) (repeats []any) {
	if !first.mayRepeat() {
		return nil
	}
	candidates := candidatesIn(err)
	if len(candidates) < 2 {
		return nil
	}
	listed := map[string]bool{"": true}
	for code, data := range first {
		listed[entry{code, data}.text()] = true
	}
	size := 0
	for _, encode := range candidates {
		e := encode()
		text := e.text()
		if listed[text] {
			continue
		}
		size += len(text)
		if len(repeats) == maxRepeats || size > maxRepeatBytes {
			break
		}
		listed[text] = true
		repeats = append(repeats, e.object())
	}
	return repeats
}

// mayRepeat reports whether errors with one of the codes can differ. Most errors have only a code, and need no search.
func (c carried) mayRepeat() bool {
	for code, data := range c {
		if data != nil || IsRegistered(code) {
			return true
		}
	}
	return false
}

// candidatesIn returns a function for each error in err's tree that may have data. The function encodes the error, which
// most trees never need.
func candidatesIn(err error) (candidates []func() entry) {
	walk(err, func(err error) (skip bool) {
		if err == nil || len(candidates) >= maxCandidates {
			return true
		}
		if r, ok := registrationOf(reflect.TypeOf(err)); ok {
			candidates = append(candidates, func() entry { return entry{r.Code, r.encode(err)} })
		}
		for _, e := range unrestoredIn(err) {
			candidates = append(candidates, func() entry { return e })
		}
		return false
	})
	return candidates
}

// unrestoredIn returns the errors with data that a public error carries only in its details. Those that this process
// has registered are in the tree below err instead, unless the application has built err itself.
func unrestoredIn(err error) []entry {
	if !rpcerr.IsPublic(err) {
		return nil
	}
	e, ok := rpcerr.Find(err)
	if !ok {
		return nil
	}
	hasTree := errors.Unwrap(err) != nil
	return slices.DeleteFunc(entriesOf(e), func(e entry) bool { return e.data == nil || (hasTree && IsRegistered(e.code)) })
}

// entriesOf returns all application errors that e carries. The first of each code precedes its repeats.
func entriesOf(e *rpcerr.Error) []entry {
	return append(carriedBy(e).entries(), repeatsIn(e.Code, e.Details)...)
}

// repeatsIn reads the detail "wraps_more" of an error. A worker that passes on the error of a nested call leaves that
// detail in the cause.
func repeatsIn(code rpcerr.Code, details map[string]any) (entries []entry) {
	list, ok := details[rpcerr.DetailRepeats].([]any)
	if inner := passedOn(code, details); !ok && inner != nil {
		return repeatsIn(code, inner)
	}
	for _, item := range list[:min(len(list), maxRepeats)] {
		object, _ := item.(map[string]any)
		entries = append(entries, entry{codeIn(object), dataIn(object)})
	}
	return entries
}
