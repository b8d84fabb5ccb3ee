package codec

import (
	"errors"
	"reflect"
	"slices"

	"github.com/mpreg/mpreg/internal/bulk"
	"github.com/mpreg/mpreg/internal/jsontext"
)

// decodeUntypedJSON decodes into the most common types without reflection, with the same
// result as encoding/json. If handled is false and err is nil, the caller must continue on the
// general path, which also reports most errors.
func decodeUntypedJSON(data []byte, v any) (handled bool, err error) {
	switch dst := v.(type) {
	case *any:
		if dst == nil || holdsPointer(*dst) {
			return false, nil // encoding/json decodes into the variable that the pointer points to
		}
		x, ok, err := parseJSON(data)
		if ok {
			*dst = x
		}
		return ok, err
	case *map[string]any:
		if dst == nil || *dst != nil {
			return false, nil // encoding/json adds to an existing map
		}
		x, _, err := parseJSON(data)
		m, ok := x.(map[string]any)
		*dst = m
		return ok, err
	case *[]any:
		if dst == nil || *dst != nil {
			return false, nil // encoding/json reuses an existing slice
		}
		x, _, err := parseJSON(data)
		s, ok := x.([]any)
		*dst = s
		return ok, err
	case *Value:
		start := jsontext.SkipSpace(data, 0)
		end := jsontext.SkipValue(data, start, MaxDepth)
		if dst == nil || end < 0 || jsontext.SkipSpace(data, end) != len(data) {
			return false, nil
		}
		*dst = Value{JSON{}, bulk.Clone(data[start:end])}
		return true, nil
	}
	return false, nil
}

// holdsPointer reports whether x is a pointer that can be decoded into.
func holdsPointer(x any) bool {
	v := reflect.ValueOf(x)
	return v.Kind() == reflect.Pointer && !v.IsNil()
}

// parseJSON decodes data into the types of the package documentation. If data is
// malformed or nests too deep, ok is false and there is no error.
func parseJSON(data []byte) (x any, ok bool, err error) {
	p := jsonParser{data: data}
	return p.parse()
}

// parse decodes all of p.data; see parseJSON.
func (p *jsonParser) parse() (x any, ok bool, err error) {
	x, end := p.value(jsontext.SkipSpace(p.data, 0), MaxDepth)
	if p.err != nil {
		return nil, false, p.err
	}
	if end < 0 || jsontext.SkipSpace(p.data, end) != len(p.data) {
		return nil, false, nil
	}
	return x, true, nil
}

// parseForTranscoding is like parse, but rejects text that another codec would change, and describes malformed data.
func (p *jsonParser) parseForTranscoding() (any, error) {
	if broken := jsontext.InvalidUnicode(p.data); broken != "" {
		return nil, errors.New("a string has " + broken)
	}
	if x, ok, err := p.parse(); ok || err != nil {
		return x, err
	}
	return Raw(JSON{}, p.data).Any()
}

// jsonParser decodes any trees.
type jsonParser struct {
	data  []byte
	exact bool  // a number that a float64 would round is an error
	err   error // the error of a value that is well-formed but can't be decoded
}

// value decodes the value at i. It also returns the index after the value, or -1.
func (p *jsonParser) value(i, depthLeft int) (any, int) {
	if i >= len(p.data) {
		return nil, -1
	}
	switch p.data[i] {
	case '"':
		end := jsontext.SkipString(p.data, i)
		if end < 0 {
			return nil, -1
		}
		return jsontext.Unquote(p.data[i:end]), end
	case '{':
		m := make(map[string]any)
		end := jsontext.WalkObject(p.data, i, depthLeft, func(key []byte, i int) int {
			x, end := p.value(i, depthLeft-1)
			m[jsontext.Unquote(key)] = x
			return end
		})
		return m, end
	case '[':
		s := []any{}
		end := jsontext.WalkArray(p.data, i, depthLeft, func(_, i int) int {
			x, end := p.value(i, depthLeft-1)
			s = append(s, x)
			return end
		})
		return slices.Clip(s), end
	case 't':
		return true, jsontext.SkipWord(p.data, i, "true")
	case 'f':
		return false, jsontext.SkipWord(p.data, i, "false")
	case 'n':
		return nil, jsontext.SkipWord(p.data, i, "null")
	}
	end := jsontext.SkipNumber(p.data, i)
	if end < 0 {
		return nil, -1
	}
	x, err := parseNumber(p.data[i:end])
	if f, ok := x.(float64); ok && p.exact {
		err = checkExact(p.data[i:end], f)
	}
	if err != nil {
		p.err = err
		return nil, -1
	}
	return x, end
}
