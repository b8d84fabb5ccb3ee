package codec

import (
	"bytes"
	"fmt"
	"math/big"

	"github.com/mpreg/mpreg/internal/jsontext"
)

// maxDigits is how many digits an integer of MaxIntBits can have.
const maxDigits = 9865

// errLongInt rejects integers beyond MaxIntBits.
var errLongInt = fmt.Errorf("integer is longer than %d bits", MaxIntBits)

// isLong reports whether n is beyond MaxIntBits. A negative n counts as -1-n,
// as in CBOR.
func isLong(n *big.Int) bool {
	if n.Sign() < 0 {
		n = new(big.Int).Not(n)
	}
	return n.BitLen() > MaxIntBits
}

// checkJSON returns an error if data is beyond a limit. It runs before encoding/json,
// and leaves it to encoding/json to reject malformed data.
func checkJSON(data []byte) error {
	if jsonTooDeep(data) {
		return ErrDepth
	}
	if jsonLongInt(data) {
		return errLongInt
	}
	return nil
}

// jsonTooDeep reports whether arrays and objects nest deeper than MaxDepth in
// data.
func jsonTooDeep(data []byte) bool {
	// Most data has too few brackets to reach the limit, and counting them is much faster than
	// scanning strings.
	if len(data) <= MaxDepth || bytes.Count(data, leftBracket)+bytes.Count(data, leftBrace) <= MaxDepth {
		return false
	}
	depth := 0
	for i := 0; i < len(data); i++ {
		switch data[i] {
		case '[', '{':
			depth++
			if depth > MaxDepth {
				return true
			}
		case ']', '}':
			depth--
		case '"':
			end := jsontext.SkipString(data, i)
			if end < 0 {
				return false
			}
			i = end - 1
		}
	}
	return false
}

var leftBracket, leftBrace = []byte{'['}, []byte{'{'}

// jsonLongInt reports whether data has an integer of more than maxDigits digits.
// big.Int would read such an integer, even if that takes hours.
func jsonLongInt(data []byte) bool {
	// Any run of more than maxDigits digits covers one of these offsets.
	for i := maxDigits; i < len(data); i += maxDigits {
		start, end := i, i
		for start > 0 && jsontext.IsDigit(data[start-1]) {
			start--
		}
		for end < len(data) && jsontext.IsDigit(data[end]) {
			end++
		}
		if end-start > maxDigits {
			return hasLongInt(data)
		}
	}
	return false
}

// hasLongInt is the slow path of jsonLongInt. It ignores digits that belong to a string or
// a float.
func hasLongInt(data []byte) bool {
	for i := 0; i >= 0 && i < len(data); {
		switch {
		case data[i] == '"':
			i = jsontext.SkipString(data, i)
		case jsontext.IsDigit(data[i]):
			end := jsontext.SkipNumber(data, i)
			if end-i > maxDigits && !bytes.ContainsAny(data[i:end], ".eE") {
				return true
			}
			i = end
		default:
			i++
		}
	}
	return false // at the end of data, or where data is malformed
}
