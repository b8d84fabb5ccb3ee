package cborext

import (
	"errors"
	"fmt"
	"math"
	"math/big"
	"strconv"
	"strings"

	"github.com/mpreg/mpreg/internal/cborhead"
)

// ReadUUID returns the text of the UUID at the start of data, and the size of the item.
func ReadUUID(data []byte) (text string, size int, err error) {
	_, _, i := cborhead.Read(data, 0)
	id, size := byteString(data, i)
	if len(id) != 16 {
		return "", 0, errors.New("a UUID (tag 37) must have 16 bytes")
	}
	return fmt.Sprintf("%x-%x-%x-%x-%x", id[:4], id[4:6], id[6:8], id[8:10], id[10:]), size, nil
}

const (
	// maxMantissa is the size in bytes of the largest integer that package codec accepts.
	maxMantissa = 4096

	// maxLeadingZeros follow the decimal point of a small number. With more it gets an exponent.
	maxLeadingZeros = 6

	// maxLeadingZerosOfJSON is that limit for a JSON number, whose fixed-point reader may not know exponents.
	maxLeadingZerosOfJSON = 38
)

var errDecimal = errors.New("a decimal fraction (tag 4) must be a 32-bit exponent and an integer mantissa")

// ReadDecimal returns the decimal fraction at the start of data as a JSON number, and the size of the item.
// The number is exact and keeps its trailing zeros.
func ReadDecimal(data []byte) (text string, size int, err error) {
	_, _, i := cborhead.Read(data, 0)
	_, count, i := cborhead.Read(data, i)
	major, n, i := cborhead.Read(data, i)
	text, size = readInteger(data, i)
	if size < 0 || count != 2 || major > cborhead.NegInt || n > math.MaxInt32 {
		return "", 0, errDecimal
	}
	exponent := int64(n)
	if major == cborhead.NegInt {
		exponent = ^exponent
	}
	digits := strings.TrimPrefix(text, "-")
	sign := text[:len(text)-len(digits)]
	maxZeros := int64(maxLeadingZeros)
	if isJSONNumber(data) {
		maxZeros = maxLeadingZerosOfJSON
	}
	switch whole := int64(len(digits)) + exponent; {
	case exponent == 0:
		return text, size, nil
	case exponent > 0 || whole < -maxZeros:
		return text + "e" + strconv.FormatInt(exponent, 10), size, nil
	case whole > 0:
		return sign + digits[:whole] + "." + digits[whole:], size, nil
	default:
		return sign + "0." + strings.Repeat("0", int(-whole)) + digits, size, nil
	}
}

// readInteger returns the integer or bignum at i as text. next is as for head.
func readInteger(data []byte, i int) (text string, next int) {
	major, n, next := cborhead.Read(data, i)
	if major == cborhead.Uint { // the usual case needs no big.Int
		return strconv.FormatUint(n, 10), next
	}
	x := new(big.Int).SetUint64(n)
	switch {
	case major == cborhead.Tag && (n == tagPosBignum || n == tagNegBignum):
		var content []byte
		if content, next = byteString(data, next); len(content) > maxMantissa {
			return "", -1
		}
		x.SetBytes(content)
	case major != cborhead.NegInt:
		return "", -1
	}
	if major == cborhead.NegInt || n == tagNegBignum {
		x.Not(x)
	}
	return x.String(), next
}

// appendDecimal appends a result of ReadDecimal as an integer or a float. If a float would print as
// another number, it appends the text, which a decoder either reads exactly or rejects.
func appendDecimal(dst []byte, text string) []byte {
	if n, err := strconv.ParseInt(text, 10, 64); err == nil {
		return cborhead.AppendInt(dst, n)
	}
	if n, ok := new(big.Int).SetString(text, 10); ok {
		tag := uint64(tagPosBignum)
		if n.Sign() < 0 {
			tag = tagNegBignum
			n.Not(n)
		}
		content := n.Bytes()
		return append(cborhead.Append(cborhead.Append(dst, cborhead.Tag, tag), cborhead.Bytes, uint64(len(content))), content...)
	}
	f, err := strconv.ParseFloat(text, 64)
	if err != nil || significant(text) != significant(strconv.FormatFloat(f, 'e', -1, 64)) {
		return appendText(dst, text)
	}
	return appendFloat(dst, f)
}

// significant returns the digits of a number without the zeros around them.
func significant(number string) string {
	mantissa, _, _ := strings.Cut(number, "e")
	return strings.Trim(strings.Replace(mantissa, ".", "", 1), "-0")
}
