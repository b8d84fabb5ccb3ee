package wire

import (
	"encoding/binary"
	"slices"
	"strconv"
	"strings"

	"github.com/mpreg/mpreg/codec"
	"github.com/mpreg/mpreg/internal/bulk"
	"github.com/mpreg/mpreg/internal/wire/cborext"
)

// AttachmentSubprotocol is the WebSocket subprotocol under which JSON messages may have attachments:
// values in CBOR that follow the JSON text. Such a message is binary:
//
//	0x00, the length of the text as a big-endian uint32, the text, the attachments
//
// The text has null in place of each value, and lists their pointers and lengths in the field "cbor".
const AttachmentSubprotocol = "mpreg.cbor"

// attachmentPrefix is the number of bytes before the JSON text.
const attachmentPrefix = 1 + 4

// HasAttachments reports whether a JSON link's message has attachments. JSON text never starts with 0.
func HasAttachments(message []byte) bool { return len(message) > 0 && message[0] == 0 }

// An attachment is a CBOR value and the JSON Pointer of its position in the message.
type attachment struct {
	pointer string
	data    []byte
	size    int // the size of data without its marks
}

var (
	pointerEscaper   = strings.NewReplacer("~", "~0", "/", "~1")
	pointerUnescaper = strings.NewReplacer("~0", "~", "~1", "/")
)

// attacher collects the attachments of a message that is being written.
type attacher struct {
	enabled bool // otherwise all values are converted to JSON
	list    []attachment
	size    int       // the total size of the attachments
	rest    *[][]byte // if not nil, takes the end of the message from its first large piece on, which is then not copied
}

// A position is the JSON Pointer of a value: parent, followed by key or, if index is not negative, by index.
type position struct {
	parent, key string
	index       int
}

func (p position) pointer() string {
	if p.index >= 0 {
		return p.parent + "/" + strconv.Itoa(p.index)
	}
	return p.parent + "/" + pointerEscaper.Replace(p.key)
}

// appendValue appends what stands for v in the JSON text: v in JSON, or null if v is attached. limit is as
// for appendJSON.
func (a *attacher) appendValue(dst []byte, v codec.Value, at position, limit int) ([]byte, error) {
	if !a.enabled || !isCBOR(v) {
		return appendCheckedJSON(dst, v, limit)
	}
	if err := checkCBOR(v.Bytes()); err != nil { // values in frames arrive unchecked
		return dst, err
	}
	data, size := v.Bytes(), len(v.Bytes())
	if cborext.HasTags(data) {
		var err error
		if data, err = cborext.ForSDK(data, codec.CBOR{}); err != nil {
			return dst, err
		}
		size = cborext.UnmarkedSize(data)
	}
	a.list = append(a.list, attachment{at.pointer(), data, size})
	a.size += size
	return append(dst, "null"...), nil
}

// finish adds the attachments, if any, to the JSON message dst[start:]. It reports false, before it copies
// them, if the message would exceed limit bytes (0 means unlimited).
func (a *attacher) finish(dst []byte, start int, limit int64) (_ []byte, fits bool) {
	if len(a.list) == 0 {
		return dst, limit <= 0 || int64(len(dst)-start) <= limit
	}
	dst = append(dst[:len(dst)-len("}")], `,"cbor":[`...)
	for i := range a.list {
		if i > 0 {
			dst = append(dst, ',')
		}
		dst = append(appendString(append(dst, '['), a.list[i].pointer), ',')
		dst = append(strconv.AppendInt(dst, int64(a.list[i].size), 10), ']')
	}
	dst = append(dst, "]}"...)
	text := len(dst) - start
	if limit > 0 && int64(attachmentPrefix+text+a.size) > limit {
		return dst, false
	}
	var prefix [attachmentPrefix]byte
	binary.BigEndian.PutUint32(prefix[1:], uint32(text))
	dst = slices.Insert(dst, start, prefix[:]...)
	end := &dst
	for i := range a.list {
		for piece := range cborext.Unmarked(a.list[i].data) {
			if a.rest == nil || len(piece) < zeroCopyThreshold {
				*end = bulk.Append(*end, piece)
				continue
			}
			*a.rest = append(*a.rest, piece, nil)
			end = &(*a.rest)[len(*a.rest)-1]
		}
	}
	return dst, true
}

// isValidCBOR is checkCBOR without the reason.
func isValidCBOR(data []byte) bool {
	_, _, ok := codec.CBOR{}.Find(data)
	return ok
}

// checkCBOR returns an error unless data is one well-formed item within the limits of package codec.
func checkCBOR(data []byte) error {
	if isValidCBOR(data) {
		return nil
	}
	return codec.CBOR{}.Decode(data, new(codec.Value)) // for the reason; on success it would copy data
}
