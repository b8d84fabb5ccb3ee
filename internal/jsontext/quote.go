package jsontext

import (
	"bytes"
	"slices"
	"strconv"
	"unicode/utf16"
	"unicode/utf8"
)

// AppendQuoted appends s as a JSON string. The output matches encoding/json without HTML
// escaping: invalid UTF-8 becomes U+FFFD, and U+2028 and U+2029 are escaped because older
// JavaScript treats them as line terminators.
func AppendQuoted(dst []byte, s string) []byte {
	dst = append(slices.Grow(dst, len(s)+len(`""`)), '"')
	if plain := skipPlain(s, 0); plain < len(s) {
		return append(AppendEscaped(append(dst, s[:plain]...), s[plain:]), '"')
	}
	return append(append(dst, s...), '"')
}

// isPlain marks the bytes that stand for themselves in a string: ASCII that needs no escape.
var isPlain = func() (table [256]bool) {
	for c := ' '; c < utf8.RuneSelf; c++ {
		table[c] = c != '"' && c != '\\'
	}
	return table
}()

// skipPlain returns the index of the first byte from i on that is not plain, or len(s).
func skipPlain(s string, i int) int {
	for uint(i) < uint(len(s)) && isPlain[s[i]] {
		i++
	}
	return i
}

// AppendEscaped is like [AppendQuoted], without the quotes.
func AppendEscaped(dst []byte, s string) []byte {
	const hex = "0123456789abcdef"
	start := 0 // s[start:] has not been appended yet
	for i := skipPlain(s, 0); i < len(s); i = skipPlain(s, i) {
		c := s[i]
		if c < utf8.RuneSelf {
			dst = append(dst, s[start:i]...)
			i++
			start = i
			switch c {
			case '"', '\\':
				dst = append(dst, '\\', c)
			case '\b':
				dst = append(dst, `\b`...)
			case '\f':
				dst = append(dst, `\f`...)
			case '\n':
				dst = append(dst, `\n`...)
			case '\r':
				dst = append(dst, `\r`...)
			case '\t':
				dst = append(dst, `\t`...)
			default:
				dst = append(dst, '\\', 'u', '0', '0', hex[c>>4], hex[c&0xf])
			}
			continue
		}
		r, size := utf8.DecodeRuneInString(s[i:])
		switch {
		case r == utf8.RuneError && size == 1:
			dst = append(append(dst, s[start:i]...), `\ufffd`...)
			start = i + size
		case r == '\u2028' || r == '\u2029':
			dst = append(append(dst, s[start:i]...), '\\', 'u', '2', '0', '2', hex[r&0xf])
			start = i + size
		}
		i += size
	}
	return append(dst, s[start:]...)
}

// Unquote decodes a quoted JSON string that SkipString has accepted. Invalid UTF-8 and
// lone surrogates become U+FFFD, as in encoding/json.
func Unquote(quoted []byte) string {
	text := quoted[1 : len(quoted)-1]
	if isVerbatim(text) {
		return string(text)
	}
	out := make([]byte, 0, len(text))
	for i := 0; i < len(text); {
		switch c := text[i]; {
		case c == '\\' && text[i+1] == 'u':
			r, size := unescapeRune(text[i:])
			out = utf8.AppendRune(out, r)
			i += size
		case c == '\\':
			out = append(out, unescape(text[i+1]))
			i += 2
		case c < utf8.RuneSelf:
			out = append(out, c)
			i++
		default:
			r, size := utf8.DecodeRune(text[i:])
			out = utf8.AppendRune(out, r)
			i += size
		}
	}
	return string(out)
}

// isVerbatim reports whether text decodes to itself: it is valid UTF-8 without escapes.
func isVerbatim(text []byte) bool {
	return bytes.IndexByte(text, '\\') < 0 && utf8.Valid(text)
}

// unescape decodes the escape sequence consisting of a backslash and c.
func unescape(c byte) byte {
	switch c {
	case 'b':
		return '\b'
	case 'f':
		return '\f'
	case 'n':
		return '\n'
	case 'r':
		return '\r'
	case 't':
		return '\t'
	}
	return c // a quote, a slash or a backslash
}

// unescapeRune decodes the \uXXXX escape or surrogate pair at the start of text.
func unescapeRune(text []byte) (r rune, size int) {
	const escape = len(`\uXXXX`)
	r = hexRune(text[2:escape])
	if !utf16.IsSurrogate(r) {
		return r, escape
	}
	if rest := text[escape:]; len(rest) >= escape && rest[0] == '\\' && rest[1] == 'u' {
		if pair := utf16.DecodeRune(r, hexRune(rest[2:escape])); pair != utf8.RuneError {
			return pair, 2 * escape
		}
	}
	return utf8.RuneError, escape
}

// hexRune reads four hexadecimal digits.
func hexRune(digits []byte) rune {
	n, err := strconv.ParseUint(string(digits), 16, 16)
	if err != nil {
		return utf8.RuneError
	}
	return rune(n)
}

// InvalidUnicode describes the invalid UTF-8 or lone surrogate that Unquote would replace
// in the JSON text data. It returns "" if there is none.
func InvalidUnicode(data []byte) string {
	if !utf8.Valid(data) {
		return "invalid UTF-8"
	}
	escape := []byte(`\u`)
	for i := 0; ; {
		next := bytes.Index(data[i:], escape)
		if next < 0 || len(data)-i-next < len(`\uXXXX`) {
			return ""
		}
		i += next
		if slashes := len(data[:i]) - len(bytes.TrimRight(data[:i], `\`)); slashes%2 == 1 {
			i += len(escape) // the backslash is itself escaped
			continue
		}
		r, size := unescapeRune(data[i:])
		if r == utf8.RuneError && utf16.IsSurrogate(hexRune(data[i+2:i+size])) {
			return "an unpaired surrogate " + string(data[i:i+size])
		}
		i += size
	}
}

// UnquoteKey is like Unquote, but the result aliases quoted unless it contains escapes or
// invalid UTF-8.
func UnquoteKey(quoted []byte) []byte {
	if text := quoted[1 : len(quoted)-1]; isVerbatim(text) {
		return text
	}
	return []byte(Unquote(quoted))
}
