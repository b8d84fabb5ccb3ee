// Package shellword quotes text for the commands that mpreg prints for people to copy.
package shellword

import (
	"strings"
	"unicode"
)

// Quote returns text as one word of a POSIX shell. Use it for each part of a command that may come from someone else.
func Quote(text string) string {
	needsQuotes := func(r rune) bool {
		return !unicode.IsLetter(r) && !unicode.IsDigit(r) && !strings.ContainsRune("-_./:,+@%", r)
	}
	if text != "" && !strings.ContainsFunc(text, needsQuotes) {
		return text
	}
	return "'" + strings.ReplaceAll(text, "'", `'\''`) + "'"
}
