package codec

import (
	"math"
	"strconv"

	"github.com/mpreg/mpreg/internal/jsontext"
)

// maxUintDigits is the number of decimal digits that always fit a uint64.
const maxUintDigits = 19

// readDigits appends the digits at i to the decimal number n, ignoring overflow.
func readDigits(data []byte, i int, n uint64) (sum uint64, end int) {
	for ; uint(i) < uint(len(data)); i++ { // unsigned, to save the bounds check
		digit := uint64(data[i]) - '0'
		if digit > 9 {
			break
		}
		n = n*10 + digit
	}
	return n, i
}

// readWholePart reads the sign and the digits with which the number at i begins. n is valid for
// up to maxUintDigits digits. end is -1 if they are malformed.
func readWholePart(data []byte, i int) (n uint64, neg bool, digits, end int) {
	neg = i < len(data) && data[i] == '-'
	if neg {
		i++
	}
	n, end = readDigits(data, i, 0)
	digits = end - i
	hasLeadingZero := digits > 1 && data[i] == '0'
	if digits == 0 || hasLeadingZero {
		return 0, false, 0, -1
	}
	return n, neg, digits, end
}

func isFraction(data []byte, i int) bool { return i < len(data) && data[i] == '.' }

func isExponent(data []byte, i int) bool { return i < len(data) && (data[i] == 'e' || data[i] == 'E') }

// readJSONInteger reads the number at i as n, or as -1-n if neg. end is the index after it, or -1
// if it is malformed, is too large, or has a fraction or an exponent.
func readJSONInteger(data []byte, i int) (n uint64, neg bool, end int) {
	n, neg, digits, end := readWholePart(data, i)
	if end < 0 || isFraction(data, end) || isExponent(data, end) {
		return 0, false, -1
	}
	if digits > maxUintDigits {
		var err error
		if n, err = strconv.ParseUint(string(data[end-digits:end]), 10, 64); err != nil {
			return 0, false, -1
		}
	}
	if neg && n > 0 {
		return n - 1, true, end
	}
	return n, false, end
}

// readJSONFloat reads the number at i. Converted to a float of the given size, f is the result
// of [strconv.ParseFloat]. end is the index after the number, or -1 if it is malformed or too large.
func readJSONFloat(data []byte, i, bits int) (f float64, end int) {
	n, neg, digits, end := readWholePart(data, i)
	if end < 0 {
		return 0, -1
	}
	decimals := 0
	if first := end + 1; isFraction(data, end) {
		n, end = readDigits(data, first, n)
		decimals = end - first
		if decimals == 0 {
			return 0, -1
		}
	}
	switch {
	case isExponent(data, end):
		if end = jsontext.SkipNumber(data, i); end < 0 {
			return 0, -1
		}
	case digits+decimals <= maxUintDigits && n < 1<<53:
		// Both operands are exact, so the quotient is correctly rounded.
		f = float64(n) / math.Pow10(decimals)
		if neg {
			f = -f
		}
		if bits == 64 || !isFloat32Tie(f) {
			return f, end
		}
	}
	f, err := strconv.ParseFloat(string(data[i:end]), bits)
	if err != nil {
		return 0, -1
	}
	return f, end
}

// isFloat32Tie reports whether f is halfway between two normal float32 values. Only then can
// rounding a number first to f and then to a float32 differ from rounding it once.
func isFloat32Tie(f float64) bool {
	const dropped = 52 - 23 // the mantissa bits that a float32 lacks
	return math.Float64bits(f)&(1<<dropped-1) == 1<<(dropped-1)
}
