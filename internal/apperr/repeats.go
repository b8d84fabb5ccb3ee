package apperr

import (
	"github.com/mpreg/mpreg/codec"
	"github.com/mpreg/mpreg/internal/rpcerr"
)

// The details "data" and "wraps" describe the first error of each code, and released readers rely on there being only
// one. Further errors with the same code, such as one for each invalid field or that of another package, travel in
// [rpcerr.DetailRepeats].

const (
	// maxRepeats and maxRepeatBytes limit the entries of that detail, and their JSON.
	maxRepeats     = 100
	maxRepeatBytes = 64 << 10

	// maxCandidates limits the errors that are encoded to find those entries. It exceeds maxRepeats because equal errors
	// share an entry.
	maxCandidates = 10 * maxRepeats
)

// text returns e in JSON, or "" if it cannot be encoded.
func (e entry) text() string {
	defer ignorePanic() // an application may have built the details
	text, _ := codec.JSON{}.Append(nil, e.object())
	return string(text)
}

// foundErrors holds the application errors in a tree.
type foundErrors struct {
	distinct []entry        // the first error of each identity
	repeats  []func() entry // the others, which are encoded only while "wraps_more" has space

	// registered has a key for each identity. It is true if the tree has the error itself, and not only details about it.
	registered map[Identity]bool
}

// findErrors returns the application errors in err's tree, for the details of e. It needs no registration for those that a public
// error carries, so a node passes on errors that it does not know.
func findErrors(e *rpcerr.Error, err error) (found foundErrors) {
	walk(err, func(err error) (skip bool) {
		if restored, ok := err.(*restoredError); ok { //nolint:errorlint // only this node of the tree
			found.add(entry{Identity: restored.received}, restored.as, restored.err)
			return true
		}
		for _, r := range registrations() {
			if match := r.match(err); match != nil && !e.Is(r.sentinel) { // the code of e already matches a context error
				found.add(entry{Identity: r.Identity}, r, match)
			}
		}
		return false
	})
	walk(err, func(err error) (skip bool) {
		if !rpcerr.IsPublic(err) {
			return false
		}
		public, ok := rpcerr.Find(err)
		if !ok {
			code, _ := rpcerr.FindCode(err)
			public = &rpcerr.Error{Code: code}
		}
		for _, wrapped := range entriesOf(public) {
			if isRestored := public.Cause != nil && found.registered[wrapped.Identity]; !isRestored {
				found.add(wrapped, registration{}, nil)
			}
		}
		return false
	})
	return found
}

// add adds e. If err is not nil, it is the error itself, and r encodes its data.
func (f *foundErrors) add(e entry, r registration, err error) {
	encoded := func() entry {
		if err == nil {
			return e
		}
		return entry{e.Identity, r.encode(err)}
	}
	switch _, seen := f.registered[e.Identity]; {
	case !seen:
		if f.registered == nil {
			f.registered = map[Identity]bool{}
		}
		f.registered[e.Identity] = err != nil
		f.distinct = append(f.distinct, encoded())
	case len(f.repeats) < maxCandidates:
		f.repeats = append(f.repeats, encoded)
	}
}

// repeatsAfter returns the detail "wraps_more", given the first error of each code. Errors of other identities precede the repeats
// of one, so that those do not displace them.
func (f *foundErrors) repeatsAfter(first carried) (repeats []any) {
	count := len(f.distinct) + len(f.repeats)
	if count == len(first) {
		return nil
	}
	listed := map[string]bool{"": true}
	for _, e := range first {
		listed[e.text()] = true
	}
	size := 0
	for i := range count {
		var e entry
		if i < len(f.distinct) {
			e = f.distinct[i]
		} else {
			e = f.repeats[i-len(f.distinct)]()
		}
		text := e.text()
		if isOnlyCode := e.isAnonymous() && e.data == nil; isOnlyCode || listed[text] { // it would match any package's error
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
		if code := codeIn(object); code >= rpcerr.FirstApplicationCode {
			entries = append(entries, entryIn(code, object))
		}
	}
	return entries
}
