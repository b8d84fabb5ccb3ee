package registry

import (
	"fmt"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/mpreg/mpreg/internal/wire"
)

// reservedPrefix starts the names of most built-in functions.
const reservedPrefix = "mpreg."

// IsReserved reports whether name is reserved for built-in functions.
func IsReserved(name string) bool {
	return strings.HasPrefix(name, reservedPrefix) || slices.Contains([]string{"echo", "echos", "list_peers"}, name)
}

// CheckName returns an error if other nodes would reject a function name or loc. what labels the
// value in the message.
func CheckName(what, name string) error {
	switch {
	case name == "":
		return fmt.Errorf("%s is empty", what)
	case !utf8.ValidString(name):
		return fmt.Errorf("%s %q is not valid UTF-8", what, name)
	case utf8.RuneCountInString(name) > wire.MaxName:
		return fmt.Errorf("%s is longer than %d characters", what, wire.MaxName)
	case strings.ContainsFunc(name, unicode.IsControl):
		return fmt.Errorf("%s %q contains control characters", what, name)
	}
	return nil
}

// checkMetadata returns an error if other nodes would reject f's doc or signature, and with it this
// node's entire catalog.
func checkMetadata(f *Function) error {
	for _, field := range []struct {
		what, text string
		limit      int
	}{{"doc", f.Doc, wire.MaxDoc}, {"signature", f.Typed.String(), wire.MaxSignature}} {
		if !utf8.ValidString(field.text) {
			return fmt.Errorf("%s is not valid UTF-8", field.what)
		}
		if n := utf8.RuneCountInString(field.text); n > field.limit {
			return fmt.Errorf("%s is too long: %d characters (limit %d)", field.what, n, field.limit)
		}
	}
	return nil
}

// catalogSize counts a node's offers and their locs. Other nodes reject an oversized catalog
// entirely.
type catalogSize struct{ offers, locs int }

// checkCapacity returns an error if adding more would exceed the wire limits.
func (s catalogSize) checkCapacity(more catalogSize) error {
	if n := s.offers + more.offers; n > wire.MaxOffers {
		return fmt.Errorf("too many functions on this node: %d (limit %d)", n, wire.MaxOffers)
	}
	if n := s.locs + more.locs; n > wire.MaxEntries {
		return fmt.Errorf("too many locs across this node's functions: %d (limit %d)", n, wire.MaxEntries)
	}
	return nil
}
