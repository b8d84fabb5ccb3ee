package wire

import (
	"fmt"
	"strings"
	"unicode/utf8"

	"github.com/mpreg/mpreg/internal/rpcerr"
)

// fieldChecker applies the limits of a message's fields, and keeps the first error. For a frequent message, the tag-based
// validator would cost more than decoding.
type fieldChecker struct {
	omitsEmpty bool // a sender may leave out an empty field

	list  string // the list being checked, or "" for top-level fields
	index int
	locs  int // total locs of all offers so far
	err   *rpcerr.Error
}

// at selects the list entry that subsequent checks refer to.
func (b *fieldChecker) at(list string, index int) {
	b.list = list
	b.index = index
}

func (b *fieldChecker) path(field string) string {
	if b.list == "" {
		return truncate(field)
	}
	return truncate(fmt.Sprintf("%s[%d].%s", b.list, b.index, field))
}

func (b *fieldChecker) fail(field, format string, args ...any) {
	if b.err == nil {
		b.err = errorf(rpcerr.InvalidRequest, "field %q %s", b.path(field), fmt.Sprintf(format, args...))
	}
}

// atMost rejects a field whose size n, measured in unit, exceeds limit.
func (b *fieldChecker) atMost(field string, n, limit int, unit string) {
	if n > limit {
		b.tooMany(field, limit, unit)
	}
}

func (b *fieldChecker) tooMany(field string, limit int, unit string) {
	if b.err == nil {
		b.err = limitError(fieldName(field)+"_"+unit, int64(limit), "field %q has more than %d %s", b.path(field), limit, unit)
	}
}

// chars limits the length of s in characters.
func (b *fieldChecker) chars(field, s string, limit int) {
	if len(s) > limit { // otherwise there is no need to count runes
		b.countChars(field, s, limit)
	}
}

// countChars is the rare part of chars, which is inlined.
func (b *fieldChecker) countChars(field, s string, limit int) {
	b.atMost(field, utf8.RuneCountInString(s), limit, "characters")
}

// present rejects a required field unless ok.
func (b *fieldChecker) present(field string, ok bool) {
	if !ok {
		b.absent(field)
	}
}

func (b *fieldChecker) absent(field string) {
	if b.omitsEmpty {
		b.fail(field, "is missing or empty")
	} else {
		b.fail(field, "is empty")
	}
}

// between checks that n is in [least, most].
func (b *fieldChecker) between(field string, n, least, most int64) {
	if n < least || n > most {
		b.outside(field, n, least, most)
	}
}

// outside is the rare part of between, which is inlined.
func (b *fieldChecker) outside(field string, n, least, most int64) {
	if n < least {
		b.fail(field, "must be at least %d", least)
	} else {
		b.fail(field, "must be at most %d", most)
	}
}

// millis checks a duration in milliseconds.
func (b *fieldChecker) millis(field string, ms float64) {
	if ms < 0 {
		b.fail(field, "must be at least 0")
	}
}

// requestID checks the ID of a JSON request.
func (b *fieldChecker) requestID(u string) {
	b.present("u", u != "")
	b.atMost("u", len(u), MaxID, "bytes")
}

// name checks that s has 1 to MaxName characters.
func (b *fieldChecker) name(field, s string) {
	b.present(field, s != "")
	b.chars(field, s, MaxName)
}

// names checks a list of at most limit names.
func (b *fieldChecker) names(field string, list []string, limit int) {
	if len(list) > 0 { // most are empty, and this much is inlined
		b.strings(field, list, limit, MaxName)
	}
}

// strings checks a list of at most limit strings, each of 1 to maxChars characters.
func (b *fieldChecker) strings(field string, list []string, limit, maxChars int) {
	b.atMost(field, len(list), limit, "entries")
	for i, s := range list {
		if b.err == nil && (s == "" || len(s) > maxChars) {
			entry := fmt.Sprintf("%s[%d]", field, i)
			b.present(entry, s != "")
			b.chars(entry, s, maxChars)
		}
	}
}

// keyed limits the characters of s, which is the key or the value of an entry of a map.
func (b *fieldChecker) keyed(field, key, s string, limit int) {
	if b.err == nil && len(s) > limit {
		b.countChars(field+"["+key+"]", s, limit)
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
	b.present(field, s != "")
	b.str(field, s, maxNodeID)
}

// number checks that n is in [1, limit].
func (b *fieldChecker) number(field string, n, limit uint64) {
	if n == 0 || n > limit {
		b.fail(field, "is %d, must be between 1 and %d", n, limit)
	}
}

// fieldName returns the field that path refers to, such as "locs" for locs[0].
// Limits are named after the field because they apply to all entries alike.
func fieldName(path string) string {
	name, _, _ := strings.Cut(path, "[")
	return name
}
