package mpregproto

import (
	"reflect"

	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/mpreg/mpreg/internal/typemap"
	"github.com/mpreg/mpreg/internal/wire/cborext"
)

// A scanner checks the wire format. It lists the fields of a message type that hold strings and messages, by number.
type scanner struct {
	dense  []scannedField // below maxDenseNumber
	sparse map[protowire.Number]scannedField
}

const maxDenseNumber = 256

type scannedField struct {
	isString bool
	message  *scanner
}

// scanners caches scannerOf.
var scanners typemap.Map[*scanner]

// scannerOf returns the scanner of a generated message.
func scannerOf(m proto.Message) *scanner {
	t := reflect.TypeOf(m)
	s, ok := scanners.Load(t)
	if !ok {
		s = newScanner(m.ProtoReflect().Descriptor(), make(map[protoreflect.MessageDescriptor]*scanner))
		scanners.Add(t, s)
	}
	return s
}

// newScanner returns the scanner of d. made holds those that have been begun, because types may be recursive.
func newScanner(d protoreflect.MessageDescriptor, made map[protoreflect.MessageDescriptor]*scanner) *scanner {
	if s := made[d]; s != nil {
		return s
	}
	s := &scanner{sparse: make(map[protowire.Number]scannedField)}
	made[d] = s
	for i := range d.Fields().Len() {
		f := d.Fields().Get(i)
		field := scannedField{isString: f.Kind() == protoreflect.StringKind}
		if f.Message() != nil {
			field.message = newScanner(f.Message(), made)
		}
		if n := int(f.Number()); n >= maxDenseNumber {
			s.sparse[f.Number()] = field
		} else {
			s.dense = append(s.dense, make([]scannedField, max(n+1-len(s.dense), 0))...)
			s.dense[n] = field
		}
	}
	return s
}

// accepts reports whether data is a well-formed message without groups that has valid UTF-8 in its strings and nests at
// most left levels.
func (s *scanner) accepts(data []byte, left int) bool {
	if left == 0 {
		return false
	}
	i := 0
	for i < len(data) {
		var tag uint64
		tag, i = readVarint(data, i)
		switch protowire.Type(tag & 7) {
		case protowire.VarintType:
			for i < len(data) && data[i] >= 0x80 { // the generated code rejects a number that is too long
				i++
			}
			i++
		case protowire.Fixed32Type:
			i += 4
		case protowire.Fixed64Type:
			i += 8
		case protowire.BytesType:
			var n uint64
			n, i = readVarint(data, i)
			if i > len(data) || n > uint64(len(data)-i) || tag>>3 > uint64(protowire.MaxValidNumber) {
				return false
			}
			content := data[i : i+int(n)]
			f := s.field(protowire.Number(tag >> 3))
			if f.isString && !cborext.ValidText(content) || f.message != nil && !f.message.accepts(content, left-1) {
				return false
			}
			i += int(n)
		default:
			return false
		}
	}
	return i == len(data)
}

func (s *scanner) field(n protowire.Number) scannedField {
	if int(n) < len(s.dense) {
		return s.dense[n]
	}
	return s.sparse[n]
}

// readVarint returns the number at i and the index after it, which exceeds len(data) if there is none.
func readVarint(data []byte, i int) (n uint64, next int) {
	for shift := uint(0); i < len(data) && shift < 64; shift += 7 { // unlike those of the libraries, this is inlined
		n |= uint64(data[i]&0x7f) << (shift & 63)
		i++
		if data[i-1] < 0x80 {
			return n, i
		}
	}
	return 0, len(data) + 1
}
