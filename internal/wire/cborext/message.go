package cborext

import (
	"bytes"
	"errors"

	"github.com/mpreg/mpreg/internal/cborhead"
)

// The binary protobuf codec is CBOR with three more tags, whose numbers spell "mpb" and a digit:
//
//	message         [full type name, protobuf wire format]
//	enum value      [name, number]
//	open message    {"": [message, {field name: field number}], field name: value, ...}
//
// An open message has some fields outside its wire format, where a node can replace them without knowing its type.

// A MessageKind is one of these tags.
type MessageKind byte

// The tags, by their last byte.
const (
	NoMessage   MessageKind = 0
	Message     MessageKind = '1'
	EnumValue   MessageKind = '2'
	OpenMessage MessageKind = '3'
)

const (
	messagePrefix  = "\xdampb" // the head of each tag, without its last byte
	messageTagSize = len(messagePrefix) + 1
)

// MessageKindOf returns the tag at the start of data.
func MessageKindOf(data []byte) MessageKind {
	if len(data) <= messageTagSize || string(data[:len(messagePrefix)]) != messagePrefix {
		return NoMessage
	}
	if kind := MessageKind(data[len(messagePrefix)]); kind >= Message && kind <= OpenMessage {
		return kind
	}
	return NoMessage
}

// NextMessage returns the index of the first of these tags from the head at i on, or -1.
func NextMessage(data []byte, i int) int {
	for i >= 0 && i < len(data) {
		if MessageKindOf(data[i:]) != NoMessage {
			return i
		}
		major, n, next := cborhead.Read(data, i)
		if next >= 0 && (major == cborhead.Bytes || major == cborhead.Text) {
			next += int(min(n, uint64(len(data)-next)))
		}
		i = next
	}
	return -1
}

// ItemEnd returns the index after the item at i, which has definite lengths, or -1 if it is cut off.
func ItemEnd(data []byte, i int) int {
	for pending := uint64(1); pending > 0; pending-- {
		if i < 0 || i >= len(data) {
			return -1
		}
		major, n, next := cborhead.Read(data, i)
		if i = next; next < 0 || major >= cborhead.Bytes && major <= cborhead.Map && n > uint64(len(data)-next) {
			return -1
		}
		switch major {
		case cborhead.Bytes, cborhead.Text:
			i += int(n)
		case cborhead.Array:
			pending += n
		case cborhead.Map:
			pending += 2 * n
		case cborhead.Tag:
			pending++
		}
	}
	return i
}

// HasMessages reports whether data has any of these tags.
func HasMessages(data []byte) bool {
	if MessageKindOf(data) != NoMessage {
		return true
	}
	return bytes.Contains(data, []byte(messagePrefix)) && NextMessage(data, 0) >= 0
}

// AppendTag appends the head of the tag.
func (k MessageKind) AppendTag(dst []byte) []byte {
	return append(append(dst, messagePrefix...), byte(k))
}

// MaxMessageHead is the most that AppendMessageHead appends besides the name.
const MaxMessageHead = messageTagSize + 1 + 2*9

// AppendMessageHead appends a message up to its wire format, which has size bytes.
func AppendMessageHead(dst []byte, name string, size int) []byte {
	dst = append(Message.AppendTag(dst), cborhead.Array|2)
	return cborhead.Append(appendText(dst, name), cborhead.Bytes, uint64(size))
}

// AppendEnumValue appends an enum value.
func AppendEnumValue(dst []byte, name string, number int32) []byte {
	dst = append(EnumValue.AppendTag(dst), cborhead.Array|2)
	return cborhead.AppendInt(appendText(dst, name), int64(number))
}

// ErrMessage reports that the content of one of these tags has the wrong form.
var ErrMessage = errors.New("malformed protobuf item")

// ReadMessage returns the parts of the message at the start of data.
func ReadMessage(data []byte) (name, wire []byte, err error) {
	name, next := readName(data, Message)
	wire, next = byteString(data, next)
	if next < 0 {
		return nil, nil, ErrMessage
	}
	return name, wire, nil
}

// IsOneMessage reports whether data is a well-formed message and nothing else.
func IsOneMessage(data []byte) bool {
	name, next := readName(data, Message)
	_, next = byteString(data, next)
	return next == len(data) && ValidText(name)
}

// MessageName returns the type name of the message at the start of data, and reports whether there is one.
func MessageName(data []byte) ([]byte, bool) {
	name, next := readName(data, Message)
	return name, next >= 0
}

// ReadEnumValue returns the two CBOR items in the enum value that is data.
func ReadEnumValue(data []byte) (name, number []byte, err error) {
	_, next := readName(data, EnumValue)
	if major, _, end := cborhead.Read(data, next); end != len(data) || major > cborhead.NegInt {
		return nil, nil, ErrMessage
	}
	return data[messageTagSize+1 : next], data[next:], nil
}

// readName reads a tag of the given kind up to the second element of its pair. next is as for head.
func readName(data []byte, kind MessageKind) (name []byte, next int) {
	if MessageKindOf(data) != kind || data[messageTagSize] != cborhead.Array|2 {
		return nil, -1
	}
	major, n, start := cborhead.Read(data, messageTagSize+1)
	if start < 0 || major != cborhead.Text || n > uint64(len(data)-start) {
		return nil, -1
	}
	next = start + int(n)
	return data[start:next], next
}
