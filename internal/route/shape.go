package route

import (
	"hash/fnv"
	"slices"
	"strings"

	"github.com/mpreg/mpreg/codec"
)

// Shape is what the signature of an offer says about arguments. It tells two signatures apart,
// and says of most calls that can't fit one of them that they don't. The zero Shape is that of an
// unknown signature. It fills what a [Place] has left of a cache line.
type Shape struct {
	known    bool
	variadic bool
	params   uint8
	kinds    [maxKinds / 2]uint8 // four bits for each of the first parameters
	sum      uint8               // of the text: another signature may have parameters of the same kinds
}

// maxKinds is how many parameters have a kind in a Shape. Any argument fits those behind them.
const maxKinds = 6

// The kinds of arguments, and of the parameters that take them.
const (
	anything = iota // what the text does not tell; a last parameter of this kind may take keywords
	text
	number
	boolean
	list
	object
	whatever // of a parameter that takes several of them, and no keywords
)

// ShapeOf returns the shape of a signature as [wire.Offer] has it, such as "(string, ...int) bool".
func ShapeOf(signature string) Shape {
	params, ok := parameters(signature)
	if !ok || len(params) > 255 {
		return Shape{}
	}
	s := Shape{known: true, params: uint8(len(params))}
	for i, p := range params {
		if i == len(params)-1 {
			p, s.variadic = strings.CutPrefix(p, "...")
		}
		if i < maxKinds {
			s.kinds[i/2] |= kindOf(p) << (i % 2 * 4)
		}
	}
	h := fnv.New32a()
	_, _ = h.Write([]byte(signature)) // never fails
	s.sum = uint8(h.Sum32())
	return s
}

// parameters returns the types between the first parenthesis of a signature and the one that
// closes it.
func parameters(signature string) (list []string, ok bool) {
	if !strings.HasPrefix(signature, "(") {
		return nil, false
	}
	depth, begin, quoted := 0, 1, false
	for i := 0; i < len(signature); i++ {
		switch c := signature[i]; {
		case quoted && c == '\\':
			i++ // in the tag of a field
		case c == '"':
			quoted = !quoted
		case quoted:
		case strings.IndexByte("([{", c) >= 0:
			depth++
		case c == ',' && depth == 1:
			list = append(list, strings.TrimSpace(signature[begin:i]))
			begin = i + 1
		case strings.IndexByte(")]}", c) >= 0:
			if depth--; depth == 0 {
				if last := strings.TrimSpace(signature[begin:i]); last != "" {
					list = append(list, last)
				}
				return list, true
			}
		}
	}
	return nil, false
}

// kindOf returns the kind of the arguments that a type takes, as far as its name tells.
func kindOf(name string) uint8 {
	switch name {
	case "any", "[]uint8":
		return whatever
	case "string":
		return text
	case "bool":
		return boolean
	case "int", "int8", "int16", "int32", "int64", "uint", "uint8", "uint16", "uint32", "uint64", "float32", "float64":
		return number
	}
	switch {
	case strings.HasPrefix(name, "[]"):
		return list
	case strings.HasPrefix(name, "map["):
		return object
	}
	return anything
}

// Arguments are what a call gives to a function.
type Arguments struct {
	List     []codec.Value // one that is null may stand for a result that is not there yet
	Keywords bool          // there are keyword arguments too
}

// Takes reports whether a function may take the arguments. It is false only if it surely does not.
func (s Shape) Takes(a *Arguments) bool {
	given, params := len(a.List), int(s.params)
	switch {
	case !s.known:
		return true
	case s.variadic && (a.Keywords || given < params-1):
		return false
	case s.variadic:
	case given == params && !a.Keywords:
	case given == params-1 && s.kind(params-1) == anything: // it may take keywords, or be left out
	default:
		return false
	}
	for i := range a.List {
		want := s.kind(min(i, params-1))
		if want == anything || want == whatever {
			continue
		}
		if got := kindOfValue(a.List[i]); got != anything && got != want {
			return false
		}
	}
	return true
}

// kind returns the kind of parameter i.
func (s Shape) kind(i int) uint8 {
	if i >= maxKinds {
		return anything
	}
	return s.kinds[i/2] >> (i % 2 * 4) & 15
}

// kindOfValue returns the kind of an argument. It looks at the first byte alone.
func kindOfValue(v codec.Value) uint8 {
	data := v.Bytes()
	switch v.Codec().(type) {
	case codec.JSON:
		return kindOfJSON(data)
	case codec.CBOR:
		if len(data) > 0 {
			return kindOfCBOR(data[0])
		}
	}
	return anything
}

func kindOfJSON(data []byte) uint8 {
	i := slices.IndexFunc(data, func(c byte) bool { return c > ' ' })
	if i < 0 {
		return anything
	}
	switch c := data[i]; {
	case c == '"':
		return text
	case c == '-' || '0' <= c && c <= '9':
		return number
	case c == 't' || c == 'f':
		return boolean
	case c == '[':
		return list
	case c == '{':
		return object
	}
	return anything
}

// kindOfCBOR tells the kind by the major type and, of simple values, by the rest of the byte.
func kindOfCBOR(first byte) uint8 {
	switch first >> 5 {
	case 0, 1:
		return number
	case 2, 3:
		return text
	case 4:
		return list
	case 5:
		return object
	case 7:
		switch {
		case first == 0xf4 || first == 0xf5:
			return boolean
		case first >= 0xf9 && first <= 0xfb:
			return number
		}
	}
	return anything // a tag, or null
}
