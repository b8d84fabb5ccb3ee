package nearest

import "strings"

// Field returns the field of a request that a name most likely means, or "". Many fields have
// short names, such as fun and cmds, and people write the whole word.
func Field(name string, fields []string) string {
	if near := Name(name, fields); near != "" {
		return near
	}
	for _, field := range fields {
		if len(field) > 2 && (shortens(field, name) || strings.HasPrefix(field, strings.ToLower(name)+"_")) {
			return field
		}
	}
	return ""
}

// shortens reports whether a short name has the first letter of a word, and others of
// its letters in their order.
func shortens(short, word string) bool {
	word = strings.ToLower(word)
	if word == "" || short[0] != word[0] {
		return false
	}
	for _, letter := range short {
		_, after, ok := strings.Cut(word, string(letter))
		if !ok {
			return false
		}
		word = after
	}
	return true
}
