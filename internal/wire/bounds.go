package wire

import (
	"fmt"
	"unicode/utf8"
)

// fieldChecker validates frequent messages by hand, because the tag-based validator is
// slower than decoding itself. It keeps only the first error.
type fieldChecker struct {
	list  string // the list being checked, or "" for top-level fields
	index int
	locs  int // total locs of all offers so far
	err   *Error
}

// at selects the list entry that subsequent checks refer to.
func (b *fieldChecker) at(list string, index int) { b.list, b.index = list, index }

func (b *fieldChecker) path(field string) string {
	if b.list == "" {
		return field
	}
	return fmt.Sprintf("%s[%d].%s", b.list, b.index, field)
}

func (b *fieldChecker) fail(field, format string, args ...any) {
	if b.err == nil {
		b.err = Errorf(InvalidRequest, "field %q %s", b.path(field), fmt.Sprintf(format, args...))
	}
}

// atMost rejects a field whose size n, measured in unit, exceeds limit.
func (b *fieldChecker) atMost(field string, n, limit int, unit string) {
	if n > limit && b.err == nil {
		b.err = limitError(fieldName(field)+"_"+unit, int64(limit), "field %q has more than %d %s", b.path(field), limit, unit)
	}
}

// chars limits the length of s in characters.
func (b *fieldChecker) chars(field, s string, limit int) {
	if len(s) > limit { // otherwise there is no need to count runes
		b.atMost(field, utf8.RuneCountInString(s), limit, "characters")
	}
}

// name checks that s has 1 to MaxName characters.
func (b *fieldChecker) name(field, s string) {
	if s == "" {
		b.fail(field, "is empty")
	}
	b.chars(field, s, MaxName)
}

// names checks a list of at most limit names.
func (b *fieldChecker) names(field string, list []string, limit int) {
	b.atMost(field, len(list), limit, "entries")
	for i, s := range list {
		if s == "" || len(s) > MaxName {
			b.name(fmt.Sprintf("%s[%d]", field, i), s)
		}
		if b.err != nil {
			return
		}
	}
}

// str limits the length of s in bytes. It rejects invalid UTF-8, because a sanitized
// string would identify a different node.
func (b *fieldChecker) str(field, s string, limit int) {
	b.atMost(field, len(s), limit, "bytes")
	if !utf8.ValidString(s) {
		b.fail(field, "is not valid UTF-8")
	}
}

// id checks a node ID.
func (b *fieldChecker) id(field, s string) {
	if s == "" {
		b.fail(field, "is empty")
	}
	b.str(field, s, maxNodeID)
}

// number checks that n is in [1, limit].
func (b *fieldChecker) number(field string, n, limit uint64) {
	if n == 0 || n > limit {
		b.fail(field, "is %d: it must be from 1 to %d", n, limit)
	}
}
