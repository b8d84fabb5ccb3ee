package codec

import (
	"bytes"
	"encoding/base64"
	"math"
	"math/big"
	"slices"
	"strconv"
	"time"

	"github.com/mpreg/mpreg/internal/bulk"
	"github.com/mpreg/mpreg/internal/cborhead"
	"github.com/mpreg/mpreg/internal/jsontext"
)

type itemKind uint8

const (
	itemNull   itemKind = iota
	itemBool            // n is 1 for true
	itemInt             // CBOR: n, or -1-n if neg
	itemFloat           // CBOR: f
	itemBig             // CBOR: a bignum
	itemNumber          // JSON: any number, as text
	itemText
	itemBytes // CBOR
	itemList
	itemMap
)

// item is the parsed head of an encoded value. For a scalar, from <= start <= end. The end of a list or an object is
// known only after a [cursor] has passed over it.
type item struct {
	kind   itemKind
	inJSON bool // JSON text includes its quotes
	neg    bool
	n      uint64 // the number, or in CBOR the count of a list or an object
	f      float64
	tag    uint64 // in CBOR: the last tag, or noTag
	from   int    // where the item begins, with its tags
	start  int    // where its content begins: after the head in CBOR, after the bracket in JSON
	end    int    // the index after it; 0 for lists and objects
	err    error  // set by scalar if the type matches but the value is invalid
}

const noTag = math.MaxUint64

// item reads the head of the item at i.
func (d *decoder) item(i int) item {
	if d.inCBOR {
		return cborItem(d.data, i)
	}
	switch d.data[i] {
	case '"':
		return item{inJSON: true, kind: itemText, from: i, start: i, end: jsontext.SkipString(d.data, i)}
	case '{':
		return item{inJSON: true, kind: itemMap, from: i, start: i + 1}
	case '[':
		return item{inJSON: true, kind: itemList, from: i, start: i + 1}
	case 't':
		return item{inJSON: true, kind: itemBool, n: 1, from: i, start: i, end: i + len("true")}
	case 'f':
		return item{inJSON: true, kind: itemBool, from: i, start: i, end: i + len("false")}
	case 'n':
		return item{inJSON: true, kind: itemNull, from: i, start: i, end: i + len("null")}
	}
	return item{inJSON: true, kind: itemNumber, from: i, start: i, end: jsontext.SkipNumber(d.data, i)}
}

func cborItem(data []byte, i int) item {
	it := item{tag: noTag, from: i}
	major, n, next := cborhead.Read(data, i)
	for major == cborhead.Tag {
		it.tag = n
		i = next
		major, n, next = cborhead.Read(data, i)
	}
	it.n = n
	it.start = next
	it.end = next
	switch major {
	case cborhead.Uint:
		it.kind = itemInt
	case cborhead.NegInt:
		it.kind = itemInt
		it.neg = true
	case cborhead.Bytes, cborhead.Text:
		it.kind = itemText
		it.end = next + int(n)
		if major == cborhead.Bytes {
			it.kind = itemBytes
			if it.tag == tagPosBignum || it.tag == tagNegBignum {
				it.kind = itemBig
			}
		}
	case cborhead.Array:
		it.kind = itemList
		it.end = 0
	case cborhead.Map:
		it.kind = itemMap
		it.end = 0
	default:
		switch x := simpleValue(data[i], n).(type) {
		case bool:
			it.kind = itemBool
			it.n = 0
			if x {
				it.n = 1
			}
		case float64:
			it.kind = itemFloat
			it.f = x
		default:
			it.kind = itemNull
		}
	}
	return it
}

// text returns the content of a string.
func (it *item) text(data []byte) string {
	if it.inJSON {
		return jsontext.Unquote(data[it.start:it.end])
	}
	return bulk.String(data[it.start:it.end])
}

// content returns the item as bytes. Text is decoded as base64, which is how bytes appear
// in JSON and in CBOR transcoded from JSON.
func (it *item) content(data []byte) (content []byte, ok bool) {
	switch it.kind {
	case itemBytes:
		return bulk.Clone(data[it.start:it.end]), true
	case itemText:
		content, err := base64.StdEncoding.DecodeString(it.text(data))
		return content, err == nil
	}
	return nil, false
}

// integer returns an integral number as n, or as -1-n if neg, in any notation: 2.0 and 2e0
// are 2.
func (it *item) integer(data []byte) (n uint64, neg, ok bool) {
	switch it.kind {
	case itemInt:
		return it.n, it.neg, true
	case itemFloat:
		n, ok = floatToUint(math.Abs(it.f))
		if it.f < 0 && n > 0 {
			return n - 1, true, ok
		}
		return n, false, ok
	case itemNumber:
		text := data[it.start:it.end]
		neg = text[0] == '-'
		if neg {
			text = text[1:]
		}
		n, err := strconv.ParseUint(string(text), 10, 64)
		if err != nil {
			f, err := strconv.ParseFloat(string(text), 64)
			if n, ok = floatToUint(f); err != nil || !ok || !hasDigits(text, n) {
				return 0, false, false
			}
		}
		if n == 0 {
			return 0, false, true
		}
		if neg {
			n--
		}
		return n, neg, true
	}
	return 0, false, false
}

// floatToUint converts a non-negative float to an integer. ok is false if f has a fraction
// or is so large that JSON prints a different number: 1234567890123456768 prints as
// 1234567890123456800.0.
func floatToUint(f float64) (n uint64, ok bool) {
	const exact = 1 << 53 // smaller integers are exactly representable
	if f != math.Trunc(f) || f >= 1<<64 {
		return 0, false
	}
	n = uint64(f)
	return n, f <= exact || hasDigits(strconv.AppendFloat(nil, f, 'f', -1, 64), n)
}

// hasDigits reports whether text, an unsigned number such as 2.0 or 1e3, equals n. It
// compares digits because the exponent may be arbitrarily large.
func hasDigits(text []byte, n uint64) bool {
	mantissa, exponent, _ := bytes.Cut(bytes.ToLower(text), []byte("e"))
	whole, fraction, _ := bytes.Cut(mantissa, []byte("."))
	digits := bytes.TrimLeft(slices.Concat(whole, fraction), "0")
	if len(digits) == 0 {
		return n == 0
	}
	zeros := 0
	if len(exponent) > 0 {
		var err error
		if zeros, err = strconv.Atoi(string(exponent)); err != nil {
			return false
		}
	}
	zeros -= len(fraction)
	want := strconv.AppendUint(nil, n, 10)
	if len(want) != len(digits)+zeros {
		return false
	}
	significant := bytes.TrimRight(digits, "0")
	return bytes.HasPrefix(want, significant) && len(bytes.Trim(want[len(significant):], "0")) == 0
}

// float returns a number as a float64.
func (it *item) float(data []byte, bits int) (f float64, ok bool) {
	switch it.kind {
	case itemInt:
		return integerToFloat(it.n, it.neg), true
	case itemFloat:
		return it.f, true
	case itemNumber:
		f, err := strconv.ParseFloat(string(data[it.start:it.end]), bits)
		return f, err == nil
	case itemBig:
		f, _ := new(big.Float).SetInt(it.big(data)).Float64()
		return f, !math.IsInf(f, 0)
	}
	return 0, false
}

// integerToFloat returns the float nearest to n, or to -1-n if neg.
func integerToFloat(n uint64, neg bool) float64 {
	switch {
	case !neg:
		return float64(n)
	case n == math.MaxUint64:
		return -1 << 64
	}
	return -float64(n + 1) // in one step, so that it is rounded once
}

// big returns an integer of any size, or nil.
func (it *item) big(data []byte) *big.Int {
	if it.kind == itemBig {
		n := new(big.Int).SetBytes(data[it.start:it.end])
		if it.tag == tagNegBignum {
			n.Not(n)
		}
		return n
	}
	if n, neg, ok := it.integer(data); ok {
		out := new(big.Int).SetUint64(n)
		if neg {
			out.Not(out)
		}
		return out
	}
	if it.kind == itemNumber {
		n, ok := new(big.Int).SetString(string(data[it.start:it.end]), 10)
		if ok {
			return n
		}
	}
	return nil
}

// duration returns a time.Duration, which is written as nanoseconds or as text such as
// 1m30s.
func (it *item) duration(data []byte) (time.Duration, bool) {
	if it.kind == itemText {
		d, err := time.ParseDuration(it.text(data))
		return d, err == nil
	}
	n, neg, ok := it.integer(data)
	if !ok || n > math.MaxInt64 {
		return 0, false
	}
	if neg {
		return time.Duration(-1 - int64(n)), true
	}
	return time.Duration(n), true
}
