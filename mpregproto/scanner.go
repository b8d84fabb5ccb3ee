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
	size := uint(len(data)) // unsigned indexes need no other bounds checks
	i := uint(0)
	for i < size {
		switch protowire.Type(data[i] & 7) {
		case protowire.VarintType:
			i = skipVarint(data, skipVarint(data, i))
		case protowire.Fixed32Type:
			i = skipVarint(data, i) + 4
		case protowire.Fixed64Type:
			i = skipVarint(data, i) + 8
		case protowire.BytesType:
			var number protowire.Number
			var start uint
			if i+1 < size && data[i]|data[i+1] < 0x80 { // the tag and the length of most fields
				number = protowire.Number(data[i] >> 3)
				start = i + 2
				i = start + uint(data[i+1])
			} else {
				number, start, i = locateContent(data, i)
			}
			if i > size {
				return false
			}
			switch f := s.field(number); {
			case f.isString && !cborext.ValidText(data[start:i:size]):
				return false
			case f.message != nil && !f.message.accepts(data[start:i:size], left-1):
				return false
			}
		default:
			return false
		}
	}
	return i == size
}

func (s *scanner) field(n protowire.Number) scannedField {
	if uint(n) < uint(len(s.dense)) {
		return s.dense[n]
	}
	return s.sparse[n]
}

// skipVarint returns the index after the number at i, which exceeds len(data) if there is none. The generated code rejects
// a number that is too long.
func skipVarint(data []byte, i uint) uint {
	for i < uint(len(data)) && data[i] >= 0x80 {
		i++
	}
	return i + 1
}

// locateContent returns the number of the length-delimited field at i, whose content is data[start:end]. If the field is
// malformed, end exceeds len(data).
func locateContent(data []byte, i uint) (number protowire.Number, start, end uint) {
	malformed := uint(len(data)) + 1
	tag, tagSize := protowire.ConsumeVarint(data[i:])
	if tagSize < 0 || tag>>3 > uint64(protowire.MaxValidNumber) {
		return 0, 0, malformed
	}
	i += uint(tagSize)
	content, size := protowire.ConsumeBytes(data[i:])
	if size < 0 {
		return 0, 0, malformed
	}
	end = i + uint(size)
	return protowire.Number(tag >> 3), end - uint(len(content)), end
}
