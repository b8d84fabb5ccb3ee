package codec

import (
	"fmt"
	"math"
	"math/big"
	"time"

	"github.com/mpreg/mpreg/internal/bulk"
	"github.com/mpreg/mpreg/internal/cborhead"
	"github.com/mpreg/mpreg/internal/wire/cborext"
)

// parseCBOR decodes data into the types of the package documentation. The library cannot choose
// between map[string]any and map[any]any based on the keys, so using it would build each map
// twice.
func parseCBOR(data []byte) (any, error) {
	// Validating lengths against the input first makes it safe to allocate for them. Only
	// semantic errors remain afterwards.
	if err := checkCBOR(data, MaxDepth); err != nil {
		return nil, err
	}
	p := cborParser{data: data}
	return p.parse()
}

// parse decodes all of p.data, which must be well-formed.
func (p *cborParser) parse() (any, error) {
	x, _ := p.value(0)
	if p.err != nil {
		return nil, p.err
	}
	return x, nil
}

// cborParser decodes any trees from well-formed data.
type cborParser struct {
	data []byte
	err  error
}

// fail records err and stops the walk.
func (p *cborParser) fail(err error) (any, int) {
	p.err = err
	return nil, cborMalformed
}

// value decodes the item at i, and also returns the index after the item.
func (p *cborParser) value(i int) (any, int) {
	major, n, next := cborhead.Read(p.data, i)
	switch major {
	case cborhead.Uint:
		if n > math.MaxInt64 {
			return n, next
		}
		return int64(n), next
	case cborhead.NegInt:
		if n > math.MaxInt64 {
			return new(big.Int).Not(new(big.Int).SetUint64(n)), next
		}
		return -1 - int64(n), next
	case cborhead.Bytes:
		end := next + int(n)
		return bulk.Clone(p.data[next:end]), end
	case cborhead.Text:
		end := next + int(n)
		return bulk.String(p.data[next:end]), end
	case cborhead.Array:
		s := make([]any, n)
		end := walkCBOR(p.data, next, MaxDepth, major, n, func(k, i int) int {
			x, end := p.value(i)
			s[k] = x
			return end
		})
		return s, end
	case cborhead.Map:
		return p.mapping(next, n)
	case cborhead.Tag:
		return p.tagged(i, n, next)
	}
	return simpleValue(p.data[i], n), next
}

// simpleValue decodes simple values and floats.
func simpleValue(first byte, bits uint64) any {
	switch first {
	case cborhead.False:
		return false
	case cborhead.True:
		return true
	case cborhead.Float16:
		return halfFloat(uint16(bits))
	case cborhead.Float32:
		return float64(math.Float32frombits(uint32(bits)))
	case cborhead.Float64:
		return math.Float64frombits(bits)
	}
	return nil
}

// halfFloat decodes a float16, as in RFC 8949, appendix D.
func halfFloat(bits uint16) float64 {
	exp := int(bits >> 10 & 0x1f)
	mant := float64(bits & 0x3ff)
	var f float64
	switch {
	case exp == 0:
		f = math.Ldexp(mant, -24)
	case exp != 31:
		f = math.Ldexp(mant+1024, exp-25)
	case mant == 0:
		f = math.Inf(1)
	default:
		f = math.NaN()
	}
	if bits&0x8000 != 0 {
		f = math.Copysign(f, -1)
	}
	return f
}

// mapping decodes the n pairs at i. The result is a map[string]any if all keys are
// text, and otherwise a map[any]any.
func (p *cborParser) mapping(i int, n uint64) (any, int) {
	texts := make(map[string]any, n)
	var mixed map[any]any
	for range n {
		key, next := p.value(i)
		if next < 0 {
			return nil, next
		}
		if !isKeyKind(key) {
			return p.fail(errMapKey)
		}
		x, end := p.value(next)
		if end < 0 {
			return nil, end
		}
		i = end
		before := len(texts) + len(mixed)
		if text, ok := key.(string); ok && mixed == nil {
			texts[text] = x
		} else {
			if mixed == nil {
				mixed = make(map[any]any, n)
				for text, x := range texts {
					mixed[text] = x
				}
				texts = nil
			}
			mixed[key] = x
		}
		if len(texts)+len(mixed) == before {
			return p.fail(errDuplicateKey)
		}
	}
	if mixed != nil {
		return mixed, i
	}
	return texts, i
}

// tagged decodes the item at i, which has a tag. The content begins at next.
func (p *cborParser) tagged(i int, tag uint64, next int) (any, int) {
	switch tag {
	case tagTimeText, tagTimeUnix:
		end := skipCBOR(p.data, i, MaxDepth)
		var t time.Time
		if err := cborReader.Unmarshal(p.data[i:end], &t); err != nil {
			return p.fail(err)
		}
		if tag == tagTimeUnix {
			t = t.UTC() // the value has no zone, and the local zone would differ from node to node
		}
		if year := t.Year(); year < 0 || year > 9999 {
			return p.fail(fmt.Errorf("year %d is out of range", year))
		}
		return t, end
	case tagPosBignum, tagNegBignum:
		major, n, start := cborhead.Read(p.data, next)
		if major != cborhead.Bytes {
			return p.fail(fmt.Errorf("tag %d is not followed by bytes", tag))
		}
		end := start + int(n)
		abs := new(big.Int).SetBytes(p.data[start:end])
		if tag == tagNegBignum {
			abs.Not(abs)
		}
		return narrow(abs), end
	}
	if messageKind(p.data, i) != cborext.NoMessage {
		return p.message(i)
	}
	x, err := readExtension(p.data, i)
	if err == nil && x.kind == cborext.Other {
		return p.value(next)
	}
	var tree any
	if err == nil {
		tree, err = x.tree()
	}
	if err != nil {
		return p.fail(err)
	}
	return tree, x.end
}

// decodeUntypedCBOR decodes into the most common types without reflection. If handled is false and err
// is nil, the caller must continue.
func decodeUntypedCBOR(data []byte, v any) (handled bool, err error) {
	switch dst := v.(type) {
	case *any:
		if dst == nil {
			return false, nil
		}
		*dst, err = parseCBOR(data)
		return true, err
	case *map[string]any:
		if dst == nil || *dst != nil {
			return false, nil
		}
		x, err := parseCBOR(data)
		m, ok := x.(map[string]any)
		*dst = m
		return ok, err
	case *[]any:
		if dst == nil || *dst != nil {
			return false, nil
		}
		x, err := parseCBOR(data)
		s, ok := x.([]any)
		*dst = s
		return ok, err
	case *Value:
		if dst == nil {
			return false, nil
		}
		if err := checkCBOR(data, MaxDepth); err != nil {
			return false, err
		}
		*dst = Value{CBOR{}, bulk.Clone(data)}
		return true, nil
	}
	return false, nil
}
