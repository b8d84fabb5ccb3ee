package health

import (
	"fmt"
	"hash/crc32"
	"strings"
	"unicode"
)

// Fingerprint names the class of an error without revealing its message. Errors of one class have the same code and first
// words, apart from numbers, names in quotes and the like.
func Fingerprint(code, message string) string {
	const maxWords, maxBytes = 3, 128
	var words []string
	for word := range strings.FieldsSeq(message[:min(len(message), maxBytes)]) {
		word = strings.TrimRight(word, ":,;.")
		if len(words) < maxWords && !strings.ContainsFunc(word, func(r rune) bool { return !unicode.IsLetter(r) }) {
			words = append(words, word)
		}
	}
	return fmt.Sprintf("%s #%02x", code, byte(crc32.ChecksumIEEE([]byte(strings.Join(words, " ")))))
}
