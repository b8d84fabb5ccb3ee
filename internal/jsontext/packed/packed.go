// Package packed defines JSON whose long byte strings and lists of floats stay binary.
//
// Base64 and decimal digits cost several times as much as the rest of a call. Packed JSON has a block between the quotes or
// brackets instead, and means exactly the text that its blocks expand to. Applications never see it.
// See docs/protocol/binary.md.
package packed

import (
	"bytes"
	"encoding/binary"
	"iter"
)

// Name is the name of the codec on the wire.
const Name = "json+packed"

// Codec is the codec.Codec, whose package imports this one and sets it.
var Codec any

// MinBytes is the least content that is worth a block.
const MinBytes = 64

// mark starts a block. JSON cannot contain it.
const mark = 1

const headSize = 1 + 1 + 4 // the mark, the kind and the size

// A Kind says what the content of a block is. Floats are little-endian and finite.
type Kind byte

// The kinds.
const (
	Bytes   Kind = 0
	Float32 Kind = 4
	Float64 Kind = 8

	// Fraction is added to a kind of floats if integral ones are written with ".0".
	Fraction Kind = 1
)

// Width returns the size of a float, or 0 for bytes.
func (k Kind) Width() int { return int(k &^ Fraction) }

// A Block stands for base64, or for numbers with commas between them.
type Block struct {
	Kind    Kind
	Content []byte
}

// Fits reports whether content of the given size should be a block.
func Fits(size int) bool { return size >= MinBytes && size < 1<<30 }

// AppendHead starts a block, whose content must follow.
func AppendHead(dst []byte, kind Kind, size int) []byte {
	return binary.BigEndian.AppendUint32(append(dst, mark, byte(kind)), uint32(size))
}

// Read returns the block at i and the index after it, or -1 if there is no valid one.
func Read(data []byte, i int) (b Block, end int) {
	if len(data)-i < headSize || data[i] != mark {
		return Block{}, -1
	}
	b.Kind = Kind(data[i+1])
	size, rest := binary.BigEndian.Uint32(data[i+2:]), data[i+headSize:]
	width := Kind(b.Kind.Width())
	isFloats := (width == Float32 || width == Float64) && size%uint32(width) == 0
	if b.Kind != Bytes && !isFloats || size == 0 || uint64(size) > uint64(len(rest)) {
		return Block{}, -1
	}
	b.Content = rest[:size]
	return b, i + headSize + len(b.Content)
}

// Parts yields each stretch of text with the block that follows it. The last block has no content. An invalid block counts
// as text, which is then malformed JSON.
func Parts(data []byte) iter.Seq2[[]byte, Block] {
	return func(yield func([]byte, Block) bool) {
		for rest := data; ; {
			i := bytes.IndexByte(rest, mark)
			if i < 0 {
				i = len(rest)
			}
			b, end := Read(rest, i)
			if end < 0 {
				yield(rest, Block{})
				return
			}
			if !yield(rest[:i], b) {
				return
			}
			rest = rest[end:]
		}
	}
}

// Outline returns the JSON in which the strings and lists with blocks are empty.
func Outline(data []byte) (outline []byte) {
	for text := range Parts(data) {
		if len(text) == len(data) {
			return data
		}
		outline = append(outline, text...)
	}
	return outline
}

// MaxSize returns an upper bound for the size of the expanded text.
func MaxSize(data []byte) (size int64) {
	const maxNumber = len("-0.0000012345678901234567,")
	if len(data) < 1<<10 { // which is far below any limit, and not worth a scan
		return int64(len(data) * maxNumber)
	}
	for text, b := range Parts(data) {
		size += int64(len(text))
		if n := int64(len(b.Content)); b.Kind == Bytes {
			size += (n + 2) / 3 * 4
		} else {
			size += n / int64(b.Kind.Width()) * int64(maxNumber)
		}
	}
	return size
}
