package route

import (
	"bytes"
	"slices"
	"strings"

	"github.com/mpreg/mpreg/codec"
	"github.com/mpreg/mpreg/internal/cborhead"
	"github.com/mpreg/mpreg/internal/wire"
	"github.com/mpreg/mpreg/internal/wire/cborext"
)

// Shape is a compact summary of a signature. When the providers of a function have different signatures, as during an
// upgrade, routing uses shapes to skip the targets that are certain to reject a call's arguments.
//
// The zero value is an unknown signature, which accepts anything. A Shape is sized to fill the rest of a [Target]'s
// cache line.
type Shape struct {
	// form holds the number of parameters and the flags below.
	form uint8
	// kinds holds the kind of each of the first maxKinds parameters, in four bits each.
	kinds [maxKinds / 2]uint8
	// checksum is a hash of the signature's text and fingerprint, which tells apart signatures with the same kinds. See
	// also WithNames.
	checksum [3]uint8
}

// Bits of Shape.form.
const (
	formParams   = 1<<5 - 1 // the mask of the parameter count; a function with more parameters is not formKnown
	formKnown    = 1 << 5
	formVariadic = 1 << 6
	formExact    = 1 << 7
)

// Exact reports whether functions of this shape all have the same parameter types. That is
// unknown for workers, and for nodes that send no fingerprint.
func (s Shape) Exact() bool { return s.form&formExact != 0 }

// checksumNamed is the bit of Shape.checksum[0] that is set if the parameters have names.
const checksumNamed = 1

// WithNames returns s for a function with the given [wire.Offer.Names]. The hash replaces the last byte of the
// checksum, because a Target has no space for another byte.
func (s Shape) WithNames(hash uint8) Shape {
	if hash != 0 {
		s.checksum[0] |= checksumNamed
		s.checksum[2] = hash
	}
	return s
}

func (s Shape) named() bool { return s.checksum[0]&checksumNamed != 0 }

// sameTypes reports whether two shapes differ at most in the names of their parameters.
func (s Shape) sameTypes(other Shape) bool {
	if s.named() || other.named() {
		const anyHash = 1
		return s.WithNames(anyHash) == other.WithNames(anyHash)
	}
	return s == other
}

// workerSignature is what nodes announce for a worker's function. Unlike a Go function with
// this signature, it takes keyword arguments.
const workerSignature = "(...any) any"

// maxKinds is the number of parameters whose kind is recorded. Later ones accept
// anything.
const maxKinds = 6

// Kinds of arguments and parameters.
const (
	kindUnknown = iota // a final parameter of this kind may accept keyword arguments
	kindString
	kindNumber
	kindBool
	kindArray
	kindObject
	kindAny    // accepts several kinds, but not keyword arguments
	kindInput  // an input stream; parameters of this and the following kinds accept any argument
	kindChunks // a parameter of type iter.Seq2[[]byte, error]
	kindReader // a parameter of type io.Reader
)

// ShapeOf returns the shape of a [wire.Offer], given its fingerprint and a signature such as
// "(string, ...int) bool".
func ShapeOf(signature string, fingerprint uint32) Shape {
	params, ok := parameters(signature)
	isWorker := signature == workerSignature && fingerprint == 0
	if !ok || isWorker {
		return Shape{}
	}
	sum := mix(hashOf(signature) ^ uint64(fingerprint))
	s := Shape{checksum: [3]uint8{uint8(sum) &^ checksumNamed, uint8(sum >> 8), uint8(sum >> 16)}}
	if fingerprint != 0 {
		s.form = formExact
	}
	if len(params) > formParams {
		return s
	}
	s.form |= formKnown | uint8(len(params))
	for i, param := range params {
		param, variadic := strings.CutPrefix(param, "...")
		if variadic {
			s.form |= formVariadic
		}
		if i < maxKinds {
			s.setKind(i, kindOf(param))
		}
	}
	return s
}

// parameters returns the parameter types of a signature.
func parameters(signature string) (list []string, ok bool) {
	if !strings.HasPrefix(signature, "(") {
		return nil, false
	}
	depth := 0 // the number of open brackets
	begin := 1 // where the current parameter starts
	quoted := false
	for i := 0; i < len(signature); i++ {
		switch c := signature[i]; {
		case quoted && c == '\\':
			i++ // escape in a struct tag
		case c == '"':
			quoted = !quoted
		case quoted:
		case strings.IndexByte("([{", c) >= 0:
			depth++
		case c == ',' && depth == 1:
			list = append(list, strings.TrimSpace(signature[begin:i]))
			begin = i + 1
		case strings.IndexByte(")]}", c) >= 0:
			depth--
			if depth == 0 {
				if last := strings.TrimSpace(signature[begin:i]); last != "" {
					list = append(list, last)
				}
				return list, true
			}
		}
	}
	return nil, false
}

// kindOf infers a parameter's kind from its type name.
func kindOf(name string) uint8 {
	switch name {
	case "any", "[]uint8":
		return kindAny
	case "io.Reader":
		return kindReader
	case "iter.Seq2[[]uint8, error]":
		return kindChunks
	case "string":
		return kindString
	case "bool":
		return kindBool
	case "int", "int8", "int16", "int32", "int64", "uint", "uint8", "uint16", "uint32", "uint64", "float32", "float64":
		return kindNumber
	}
	switch {
	case strings.HasPrefix(name, "[]"):
		return kindArray
	case strings.HasPrefix(name, "map["):
		return kindObject
	case strings.HasPrefix(name, "iter.Seq2["):
		return kindInput
	}
	return kindUnknown
}

// inputPosition returns the parameter that takes an input stream, or -1 if none is known to.
func (s Shape) inputPosition() int {
	for i := range maxKinds {
		if s.kind(i) >= kindInput {
			return i
		}
	}
	return -1
}

// Arguments describes the arguments of a call.
type Arguments struct {
	List     []codec.Value // null may be a placeholder for a pending result
	Keywords bool          // there are keyword arguments too
}

// accepts reports whether the function may accept a. It returns false only for a certain
// mismatch.
func (s Shape) accepts(a *Arguments) bool {
	given := len(a.List)
	params := int(s.form & formParams)
	variadic := s.form&formVariadic != 0
	// Check the number of arguments first, and then the kind of each.
	switch {
	case s.form&formKnown == 0:
		return true
	case a.Keywords && s.named():
		if given > params && !variadic {
			return false
		}
		// A final input stream may skip parameters that are given by keyword, so its position cannot be checked.
		if given > 0 && kindOfValue(a.List[given-1]) == kindInput {
			given--
		}
	case variadic:
		if a.Keywords || given < params-1 {
			return false
		}
	default:
		givesAll := given == params && !a.Keywords
		// A last parameter of unknown kind may be optional, or take the keywords.
		omitsLast := given == params-1 && s.kind(params-1) == kindUnknown
		if !givesAll && !omitsLast {
			return false
		}
	}
	for i := range given {
		want := s.kind(min(i, params-1))
		if want == kindUnknown || want == kindAny || want >= kindInput {
			continue
		}
		if got := kindOfValue(a.List[i]); got != kindUnknown && got != want {
			return false
		}
	}
	return true
}

// kind returns the kind of parameter i.
func (s Shape) kind(i int) uint8 {
	if i >= maxKinds {
		return kindUnknown
	}
	return s.kinds[i/2] >> (i % 2 * 4) & 15
}

// setKind records the kind of parameter i, which has none yet.
func (s *Shape) setKind(i int, kind uint8) { s.kinds[i/2] |= kind << (i % 2 * 4) }

// kindOfValue infers an argument's kind from its first byte.
func kindOfValue(v codec.Value) uint8 {
	data := v.Bytes()
	switch v.Codec().(type) {
	case codec.JSON:
		return kindOfJSON(data)
	case *wire.Input:
		return kindInput
	}
	if wire.IsPacked(v) {
		return kindOfJSON(data)
	}
	if name, ok := cborext.MessageName(data); ok && !bytes.HasPrefix(name, []byte("google.protobuf.")) {
		return kindObject // a protobuf message is an object, unless it is a well-known type
	}
	if len(data) > 0 && wire.IsCBORBased(v.Codec()) {
		return kindOfCBOR(data[0])
	}
	return kindUnknown
}

func kindOfJSON(data []byte) uint8 {
	i := slices.IndexFunc(data, func(c byte) bool { return c > ' ' })
	if i < 0 {
		return kindUnknown
	}
	switch c := data[i]; {
	case c == '"':
		return kindString
	case c == '-', '0' <= c && c <= '9':
		return kindNumber
	case c == 't' || c == 'f':
		return kindBool
	case c == '[':
		return kindArray
	case c == '{':
		return kindObject
	}
	return kindUnknown
}

// kindOfCBOR returns the kind of the item with a first byte.
func kindOfCBOR(first byte) uint8 {
	switch major := cborhead.Major(first); {
	case major == cborhead.Uint, major == cborhead.NegInt, cborhead.Float16 <= first && first <= cborhead.Float64:
		return kindNumber
	case major == cborhead.Bytes, major == cborhead.Text:
		return kindString
	case major == cborhead.Array:
		return kindArray
	case major == cborhead.Map:
		return kindObject
	case first == cborhead.False, first == cborhead.True:
		return kindBool
	}
	return kindUnknown // a tag, or null
}
