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
const maxLength = 64

// Name returns the element of names closest to name, or "" if none is close. It ignores
// case and word separators, so maxItems matches max_items.
func Name(name string, names []string) string {
	name = normalize(name)
	if name == "" || len(name) > maxLength {
		return ""
	}
	best, bestDistance := "", min(len(name), 2+len(name)/4) // a transposition has distance 2
	for _, candidate := range names {
		text := normalize(candidate)
		if len(text) > maxLength {
			continue
		}
		distance := levenshtein.ComputeDistance(name, text)
		if distance > 1 && len(name) > 2 && strings.HasPrefix(text, name) { // a prefix counts as a close match
			distance = 1
		}
		if distance == 2 && len(name) <= 4 && !isAnagram(name, text) { // half of the name differs
			continue
		}
		if distance < bestDistance {
			best, bestDistance = candidate, distance
		}
	}
	return best
}

// IsTypo reports whether name differs from one of names by one letter, or by two swapped ones. That is stricter than
// [Name], for callers that reject name because of it.
func IsTypo(name string, names []string) bool {
	near, name := normalize(Name(name, names)), normalize(name)
	if near == "" {
		return false
	}
	distance := levenshtein.ComputeDistance(name, near)
	return distance <= 1 || distance == 2 && isAnagram(name, near)
}

// isAnagram reports whether a and b contain the same letters in any order.
func isAnagram(a, b string) bool {
	x, y := []rune(a), []rune(b)
	slices.Sort(x)
	slices.Sort(y)
	return slices.Equal(x, y)
}

// normalize lowercases name and removes word separators.
func normalize(name string) string {
	return strings.ToLower(strings.Map(func(r rune) rune {
		if unicode.IsLetter(r) || unicode.IsDigit(r) {
			return r
		}
		return -1
	}, name))
}
