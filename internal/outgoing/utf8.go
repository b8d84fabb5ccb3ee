package outgoing

import (
	"bytes"
	"errors"
	"strings"

	"github.com/mpreg/mpreg/codec"
	"github.com/mpreg/mpreg/internal/jsontext/packed"
	"github.com/mpreg/mpreg/internal/wire"
)

// checkUTF8 returns an error, with the path of the string, if encoding x as v replaced invalid UTF-8.
func checkUTF8(v codec.Value, x any) error {
	if _, isCBOR := v.Codec().(codec.CBOR); isCBOR || !matchesText(v, hasEscapedReplacement) {
		return nil // CBOR rejects invalid UTF-8
	}
	// The escape may come from a pre-encoded value. CBOR checks the original strings.
	if _, err := codec.Encode(codec.CBOR{}, x); err != nil && strings.Contains(err.Error(), "UTF-8") {
		return errors.Unwrap(err) // without the name of the codec
	}
	return nil
}

// hasEscapedReplacement looks for U+FFFD in escaped form. The JSON encoder escapes the replacement
// characters that it inserts, but not those in its input.
func hasEscapedReplacement(data []byte) bool {
	if bytes.IndexByte(data, '\\') < 0 { // several times as fast as Index for a short value
		return false
	}
	escape := []byte(`\ufffd`)
	for i := 0; ; {
		next := bytes.Index(data[i:], escape)
		if next < 0 {
			return false
		}
		i += next
		slashes := 0
		for i > slashes && data[i-1-slashes] == '\\' {
			slashes++
		}
		if slashes%2 == 0 {
			return true
		}
		i += len(escape)
	}
}

// matchesText reports whether v is JSON, and matches in any part that is outside its blocks.
func matchesText(v codec.Value, match func(text []byte) bool) bool {
	if _, isJSON := v.Codec().(codec.JSON); isJSON {
		return match(v.Bytes())
	}
	if !wire.IsPacked(v) {
		return false
	}
	for text := range packed.Parts(v.Bytes()) {
		if match(text) {
			return true
		}
	}
	return false
}
