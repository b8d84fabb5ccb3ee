package codec

import (
	"encoding/json"
	"fmt"
	"math"
	"math/big"
	"reflect"
	"strconv"

	"github.com/mpreg/mpreg/internal/jsontext"
	"github.com/mpreg/mpreg/internal/wire/cborext"
)

// parseNumber decodes text, which must be a JSON number. A number with a fraction or
// an exponent becomes a float64. Others become an int64 or, if they don't fit, a
// uint64, or else a *big.Int.
func parseNumber(text []byte) (any, error) {
	for _, c := range text {
		if c == '.' || c == 'e' || c == 'E' {
			f, err := strconv.ParseFloat(string(text), 64)
			if err != nil {
				return nil, fmt.Errorf("number %s overflows float64", excerpt(text))
			}
			return f, nil
		}
	}
	if n, err := strconv.ParseInt(string(text), 10, 64); err == nil {
		return n, nil
	}
	if n, err := strconv.ParseUint(string(text), 10, 64); err == nil {
		return n, nil
	}
	if len(text) <= maxDigits+len("-") {
		if n, ok := new(big.Int).SetString(string(text), 10); ok && !isLong(n) {
			return n, nil
		}
	}
	return nil, errLongInt
}

// checkExact returns an error if f is not the number that it was parsed from.
func checkExact(text []byte, f float64) error {
	if cborext.IsExact(text, f) {
		return nil
	}
	return fmt.Errorf("number %s would lose precision: %w", excerpt(text), ErrInexact)
}

// excerpt truncates text for error messages.
func excerpt(text []byte) string {
	const maxShown = 32
	if len(text) <= maxShown {
		return string(text)
	}
	return string(text[:maxShown]) + "…"
}

// validNumber returns n as it is written in JSON, where the empty json.Number
// means 0, as in encoding/json.
func validNumber(n json.Number) ([]byte, error) {
	if n == "" {
		return []byte("0"), nil
	}
	text := []byte(n)
	if jsontext.SkipNumber(text, 0) != len(text) {
		return nil, fmt.Errorf("json.Number %q is not a number", excerpt(text))
	}
	return text, nil
}

// narrow returns a big integer as the first type that it fits: int64, uint64 or
// *big.Int.
func narrow(n *big.Int) any {
	switch {
	case n.IsInt64():
		return n.Int64()
	case n.IsUint64():
		return n.Uint64()
	}
	return n
}

func isFinite(f float64) bool { return !math.IsNaN(f) && !math.IsInf(f, 0) }

// appendFloat appends f as encoding/json does. If keepKind is set, it adds ".0" to text that would be
// read as an integer. bits is the size of the float that f came from.
func appendFloat(dst []byte, f float64, bits int, keepKind bool) ([]byte, error) {
	dst, ok := appendFinite(dst, f, bits, keepKind)
	if !ok {
		return dst, notFiniteError(f)
	}
	return dst, nil
}

// notFiniteError rejects NaN or an infinity in JSON.
type notFiniteError float64

func (e notFiniteError) Error() string {
	return fmt.Sprintf("JSON cannot represent %v: use null or a string, or encode as CBOR", float64(e))
}

// Unwrap returns the error of encoding/json.
func (e notFiniteError) Unwrap() error {
	return &json.UnsupportedValueError{Value: reflect.ValueOf(float64(e)), Str: fmt.Sprint(float64(e))}
}

// appendFinite is like appendFloat, but only reports whether f is finite.
func appendFinite(dst []byte, f float64, bits int, keepKind bool) (out []byte, ok bool) {
	if !isFinite(f) {
		return dst, false
	}
	dst = appendShortest(dst, f, bits)
	if keepKind && f == math.Trunc(f) && math.Abs(f) < 1e21 { // larger numbers have an exponent
		dst = append(dst, ".0"...)
	}
	return dst, true
}

// appendShortest appends a finite f as encoding/json does.
func appendShortest(dst []byte, f float64, bits int) []byte {
	// The conversion of ES6, which encoding/json follows too: numbers from 1e21 on
	// and below 1e-6 have an exponent, without leading zeros.
	abs := math.Abs(f)
	small, large := abs < 1e-6, abs >= 1e21
	if bits == 32 {
		small = float32(abs) < 1e-6
		large = float32(abs) >= 1e21
	}
	needsExponent := abs != 0 && (small || large)
	if !needsExponent {
		return strconv.AppendFloat(dst, f, 'f', -1, bits)
	}
	dst = strconv.AppendFloat(dst, f, 'e', -1, bits)
	if n := len(dst); string(dst[n-4:n-1]) == "e-0" {
		dst = append(dst[:n-2], dst[n-1])
	}
	return dst
}
