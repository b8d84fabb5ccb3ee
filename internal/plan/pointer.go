package plan

import (
	"errors"
	"fmt"
	"strconv"
	"strings"

	"github.com/mpreg/mpreg/codec"
)

// ParsePointer splits an RFC 6901 pointer into unescaped tokens. The empty pointer refers
// to the whole document and has none.
func ParsePointer(pointer string) ([]string, error) {
	if pointer == "" {
		return nil, nil
	}
	if pointer[0] != '/' {
		return nil, errors.New(`pointer must start with "/"`)
	}
	if n := strings.Count(pointer, "/"); n > codec.MaxDepth {
		return nil, fmt.Errorf("pointer is %d levels deep; the limit is %d", n, codec.MaxDepth)
	}
	tokens := strings.Split(pointer[1:], "/")
	for i, token := range tokens {
		var err error
		if tokens[i], err = unescape(token); err != nil {
			return nil, err
		}
	}
	return tokens, nil
}

// unescape decodes a token in one left-to-right pass, so "~01" is "~1", not "/".
func unescape(token string) (string, error) {
	if strings.IndexByte(token, '~') < 0 {
		return token, nil
	}
	var b strings.Builder
	for i := 0; i < len(token); i++ {
		c := token[i]
		if c == '~' {
			i++
			switch {
			case i < len(token) && token[i] == '0':
			case i < len(token) && token[i] == '1':
				c = '/'
			default:
				return "", errors.New(`"~" must be followed by 0 or 1`)
			}
		}
		b.WriteByte(c)
	}
	return b.String(), nil
}

var escaper = strings.NewReplacer("~", "~0", "/", "~1")

// FormatPointer escapes and joins object keys and array indexes into an RFC 6901 pointer.
// The result can be appended to another pointer.
func FormatPointer(tokens ...string) string {
	var b strings.Builder
	for _, token := range tokens {
		b.WriteByte('/')
		b.WriteString(escaper.Replace(token))
	}
	return b.String()
}

// parseIndex parses an RFC 6901 array index: decimal digits with no sign or leading
// zeros.
func parseIndex(token string) (int, bool) {
	if token == "" || token[0] == '0' && len(token) > 1 {
		return 0, false
	}
	for i := range len(token) {
		if token[i] < '0' || token[i] > '9' {
			return 0, false
		}
	}
	n, err := strconv.Atoi(token)
	return n, err == nil
}

// walkable reports whether the encoding of v can be traversed and spliced.
func walkable(v codec.Value) bool { return CanSplice(v.Codec()) }

// Locate returns the span of each path in v, or a zero span if the path does not exist. v
// must be walkable.
func Locate(v codec.Value, paths [][]string) []codec.Span {
	if isJSON(v.Codec()) {
		return codec.JSON{}.FindAll(v.Bytes(), paths)
	}
	return codec.CBOR{}.FindAll(v.Bytes(), paths)
}
