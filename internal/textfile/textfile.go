// Package textfile reads user-edited text files in UTF-8 or UTF-16 and reloads them when
// they change.
package textfile

import (
	"bytes"
	"fmt"
	"os"
	"unicode/utf8"

	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/transform"
)

// Read returns the contents of the named file as UTF-8; see [Decode].
func Read(name string) ([]byte, error) {
	data, err := os.ReadFile(name)
	if err != nil {
		return nil, err
	}
	if data, err = Decode(data); err != nil {
		return nil, fmt.Errorf("%s: %w", name, err)
	}
	return data, nil
}

// Decode converts data to UTF-8 without a byte order mark (BOM). Windows editors write a
// BOM, and PowerShell writes UTF-16 with or without one.
func Decode(data []byte) ([]byte, error) {
	data = bytes.TrimPrefix(data, []byte("\ufeff"))
	fallback := transform.Transformer(transform.Nop)
	if len(data) > 1 && (data[0] == 0) != (data[1] == 0) {
		order := unicode.LittleEndian
		if data[0] == 0 {
			order = unicode.BigEndian
		}
		fallback = unicode.UTF16(order, unicode.IgnoreBOM).NewDecoder()
	}
	text, _, err := transform.Bytes(unicode.BOMOverride(fallback), data)
	if err != nil {
		return nil, fmt.Errorf("invalid UTF-16: %w", err)
	}
	return bytes.TrimPrefix(text, []byte("\ufeff")), nil
}

// CheckUTF8 returns an error if text is not valid UTF-8, as in a file that was saved in a legacy code page.
// Nothing in such a file says which one. Formats whose comments may be in any encoding check only their values.
func CheckUTF8(text []byte) error {
	number := 0
	for line := range bytes.Lines(text) {
		if number++; !utf8.Valid(line) {
			return fmt.Errorf("line %d is not valid UTF-8; save the file as UTF-8", number)
		}
	}
	return nil
}
