package cborext

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"math"
	"math/big"
	"slices"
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

var errDecimal = errors.New("a decimal fraction or bigfloat (tags 4 and 5) must be a 32-bit exponent and an integer mantissa")

// ReadDecimal returns the decimal fraction or bigfloat at the start of data as a JSON number, and the size of the item.
// The number is exact and keeps its trailing zeros.
func ReadDecimal(data []byte) (text string, size int, err error) {
	out, size, err := AppendDecimal(make([]byte, 0, 32), data)
	return string(out), size, err
}

// AppendDecimal is like [ReadDecimal], but appends the number to dst.
func AppendDecimal(dst, data []byte) (out []byte, size int, err error) {
	_, tag, i := cborhead.Read(data, 0)
	_, count, exponentAt := cborhead.Read(data, i)
	major, n, i := cborhead.Read(data, exponentAt)
	out, size = appendDigits(dst, data, i)
	if size < 0 || count != 2 || major > cborhead.NegInt || n > math.MaxInt32 {
		return dst, 0, errDecimal
	}
	exponent := int64(n)
	if major == cborhead.NegInt {
		exponent = ^exponent
	}
	if tag == tagBigfloat {
		text, err := bigfloatText(string(out[len(dst):]), int(exponent))
		return append(dst, text...), size, err
	}
	digits := len(bytes.TrimPrefix(out[len(dst):], []byte("-")))
	first := len(out) - digits
	isJSONNumber := bytes.HasPrefix(data, []byte(jsonNumberHead))
	maxZeros := int64(maxLeadingZeros)
	if isJSONNumber {
		maxZeros = maxLeadingZerosOfJSON
	}
	switch whole := int64(digits) + exponent; {
	case isJSONNumber && i-exponentAt > paddedWidth:
		format := "e%d"
		if i-exponentAt == 1+paddedWidth {
			format = "e%+03d"
		}
		out = append(bytes.TrimSuffix(slices.Insert(out, first+1, '.'), []byte(".")), fmt.Sprintf(format, whole-1)...)
	case exponent == 0:
	case exponent > 0 || whole < -maxZeros:
		out = strconv.AppendInt(append(out, 'e'), exponent, 10)
	case whole > 0:
		out = slices.Insert(out, first+int(whole), '.')
	default:
		const zeros = "0.00000000000000000000000000000000000000" // with maxLeadingZerosOfJSON after the point
		out = slices.Insert(out, first, []byte(zeros[:int64(len("0."))-whole])...)
	}
	return out, size, nil
}

// bigfloatText returns mantissa × 2^exponent as a JSON number. It must be a float64, because the digits of 2^exponent
// could be out of all proportion to the item.
func bigfloatText(mantissa string, exponent int) (string, error) {
	n, _ := new(big.Int).SetString(mantissa, 10)
	x := new(big.Float).SetInt(n)
	f, accuracy := x.SetMantExp(x, exponent).Float64()
	if accuracy != big.Exact || math.IsInf(f, 0) || (f == 0) != (n.Sign() == 0) {
		return "", errors.New("a bigfloat (tag 5) must fit a float64; send a decimal fraction (tag 4) instead")
	}
	text := strconv.FormatFloat(f, 'g', -1, 64)
	if !strings.ContainsAny(text, ".e") {
		text += ".0"
	}
	return text, nil
}

// appendDigits appends the integer or bignum at i as text. next is as for head.
func appendDigits(dst, data []byte, i int) (out []byte, next int) {
	major, n, next := cborhead.Read(data, i)
	if major == cborhead.Uint { // the usual cases need no big.Int
		return strconv.AppendUint(dst, n, 10), next
	}
	if major == cborhead.NegInt && n <= math.MaxInt64 {
		return strconv.AppendInt(dst, ^int64(n), 10), next
	}
	x := new(big.Int).SetUint64(n)
	switch {
	case major == cborhead.Tag && (n == tagPosBignum || n == tagNegBignum):
		var content []byte
		if content, next = byteString(data, next); len(content) > maxMantissa {
			return dst, -1
		}
		x.SetBytes(content)
	case major != cborhead.NegInt:
		return dst, -1
	}
	if major == cborhead.NegInt || n == tagNegBignum {
		x.Not(x)
	}
	return append(dst, x.String()...), next
}

// appendDecimal appends a result of ReadDecimal as an integer or a float. If a float would print as
// another number, it appends the text, which a decoder either reads exactly or rejects.
func appendDecimal(dst []byte, text string) []byte {
	if text != "" && !strings.ContainsAny(text, ".e") {
		return appendInteger(dst, text)
	}
	f, err := strconv.ParseFloat(text, 64)
	if err != nil || !bytes.Equal(significant([]byte(text)), significant(strconv.AppendFloat(nil, f, 'e', -1, 64))) {
		return appendText(dst, text)
	}
	return appendFloat(dst, f)
}

// AppendBig appends n as an integer if it fits, and otherwise as a bignum (RFC 8949, section 3.4.3). Both forms write a
// negative n as -1-n.
func AppendBig(dst []byte, n *big.Int) []byte {
	major, tag := cborhead.Uint, uint64(tagPosBignum)
	if n.Sign() < 0 {
		major, tag, n = cborhead.NegInt, tagNegBignum, new(big.Int).Not(n)
	}
	if n.IsUint64() {
		return cborhead.Append(dst, major, n.Uint64())
	}
	content := n.Bytes()
	return append(cborhead.Append(cborhead.Append(dst, cborhead.Tag, tag), cborhead.Bytes, uint64(len(content))), content...)
}

func appendFloat(dst []byte, f float64) []byte {
	return binary.BigEndian.AppendUint64(append(dst, cborhead.Float64), math.Float64bits(f))
}

// IsExact reports whether text is f, written with any number of digits: 0.1 and
// 0.10000000000000000555 are the same float. Numbers that are nearly 0 may become 0.
func IsExact(text []byte, f float64) bool {
	const (
		safeDigits     = 15  // digits that every float64 preserves
		maxFloatDigits = 767 // digits in the longest exact float64
		normal         = 0x1p-1022
	)
	if len(text) <= safeDigits || math.Abs(f) < normal {
		return true
	}
	digits := significant(text)
	printsAs := func(precision int) bool {
		return bytes.Equal(digits, significant(strconv.AppendFloat(nil, f, 'e', precision, 64)))
	}
	// The shortest text of a power of two is not always the nearest one of its length.
	if printsAs(-1) {
		return true
	}
	return len(digits) <= maxFloatDigits && printsAs(len(digits)-1)
}

// significant returns the digits of a number without the zeros around them.
func significant(text []byte) []byte {
	if i := bytes.IndexAny(text, "eE"); i >= 0 {
		text = text[:i]
	}
	whole, fraction, _ := bytes.Cut(bytes.TrimPrefix(text, []byte("-")), []byte("."))
	return bytes.Trim(slices.Concat(whole, fraction), "0")
}
