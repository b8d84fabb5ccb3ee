package mpregproto

import (
	"maps"
	"slices"

	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/mpreg/mpreg/codec"
	"github.com/mpreg/mpreg/internal/wire/cborext"
)

// An openMessage has some of its fields outside the wire format, so that the coordinator of a call graph can put results
// there without knowing the type. The receiver finds them by number, like all others.
type openMessage struct {
	rest    []byte // the item of the message without these fields
	fields  map[string]codec.Value
	numbers map[string]protoreflect.FieldNumber
}

// headerKey is the key of all that is not a field. No field has this name.
const headerKey = ""

func readOpen(item []byte) (*openMessage, error) {
	var open openMessage
	var header [2]codec.Value
	content := item[len(cborext.OpenMessage.AppendTag(nil)):]
	if codec.Raw(Binary{}, content).Decode(&open.fields) != nil || open.fields[headerKey].Decode(&header) != nil {
		return nil, cborext.ErrMessage
	}
	if header[1].Decode(&open.numbers) != nil || open.numbers == nil {
		return nil, cborext.ErrMessage
	}
	open.rest = header[0].Bytes()
	delete(open.fields, headerKey)
	return &open, nil
}

func (o *openMessage) encode() ([]byte, error) {
	numbers, err := codec.Encode(codec.CBOR{}, o.numbers)
	if err != nil {
		return nil, err
	}
	members := maps.Clone(o.fields)
	if members[headerKey], err = codec.Encode(Binary{}, []codec.Value{codec.Raw(Binary{}, o.rest), numbers}); err != nil {
		return nil, err
	}
	return Binary{}.Append(cborext.OpenMessage.AppendTag(nil), members)
}

func (binaryAdapter) Open(item []byte, message any, path []string) ([]byte, error) {
	return openPath(item, wholeMessage(message), path)
}

// openPath opens the messages along path in item, which is the encoding of p. It stops where the path ends in p.
func openPath(item []byte, p part, path []string) (_ []byte, err error) {
	switch {
	case len(path) == 0:
		return item, nil
	case p.hasOwnForm() && cborext.MessageKindOf(item) == cborext.Message:
		return codec.CBOR{}.Append(nil, p.message().Interface())
	case p.hasOwnForm():
		return item, nil
	case p.message() != nil:
		if item, err = openField(item, p, path[0]); err != nil {
			return nil, err
		}
	}
	inner, ok := p.at(path[0])
	start, end, found := codec.CBOR{}.Find(item, path[0])
	if !ok || !found {
		return item, nil
	}
	opened, err := openPath(item[start:end], inner, path[1:])
	return slices.Concat(item[:start], opened, item[end:]), err
}

// openField moves a field out of the wire format of item, which is the encoding of the message p.
func openField(item []byte, p part, key string) (_ []byte, err error) {
	open := &openMessage{rest: item, fields: map[string]codec.Value{}, numbers: map[string]protoreflect.FieldNumber{}}
	if cborext.MessageKindOf(item) == cborext.OpenMessage {
		if open, err = readOpen(item); err != nil {
			return nil, err
		}
	}
	f := fieldByKey(p.message().Descriptor(), key)
	if _, isOpen := open.fields[key]; isOpen || f == nil {
		return item, nil
	}
	value, _ := p.at(key)
	if open.fields[key], err = value.encode(); err != nil {
		return nil, err
	}
	open.numbers[key] = f.Number()
	rest := p.message().New()
	if decodeClosed(open.rest, rest.Interface(), true) != nil {
		return nil, cborext.ErrMessage
	}
	rest.Clear(f)
	if open.rest, err = appendMessage(nil, rest.Interface(), rest.Descriptor()); err != nil {
		return nil, err
	}
	return open.encode()
}
