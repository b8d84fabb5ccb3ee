// Package nearest finds the closest match for an unknown name, for "did you mean" suggestions.
package nearest

import (
	"slices"
	"strings"
	"unicode"

	"github.com/agnivade/levenshtein"
)

// maxLength limits the names that are compared. Names are untrusted input, and the cost of
// a comparison is the product of their lengths.
const maxLetters = 64

// Name returns the element of names closest to name, or "" if none is close. It ignores
// case and word separators, so maxItems matches max_items.
func Name(name string, names []string) string {
	name = letters(name)
	if name == "" || len(name) > maxLetters {
		return ""
	}
	best, least := "", min(len(name), 2+len(name)/4) // a transposition has distance 2
	for _, other := range names {
		text := letters(other)
		if len(text) > maxLetters {
			continue
		}
		distance := levenshtein.ComputeDistance(name, text)
		if distance > 1 && len(name) > 2 && strings.HasPrefix(text, name) { // a prefix counts as a close match
			distance = 1
		}
		if distance == 2 && len(name) <= 4 && !sameLetters(name, text) { // half of the name differs
			continue
		}
		if distance < least {
			best, least = other, distance
		}
	}
	return best
}

// isAnagram reports whether a and b contain the same letters in any order.
func sameLetters(a, b string) bool {
	x, y := []rune(a), []rune(b)
	slices.Sort(x)
	slices.Sort(y)
	return slices.Equal(x, y)
}

// normalize lowercases name and removes word separators.
func letters(name string) string {
	return strings.ToLower(strings.Map(func(r rune) rune {
		if unicode.IsLetter(r) || unicode.IsDigit(r) {
			return r
		}
		return -1
	}, name))
}
