package wire

import (
	"cmp"
	"encoding/binary"
	"errors"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/mpreg/mpreg/codec"
	"github.com/mpreg/mpreg/internal/jsontext"
	"github.com/mpreg/mpreg/internal/rpcerr"
	"github.com/mpreg/mpreg/internal/wire/cborext"
)

// The fields "cbor" and "accept" exist only under [AttachmentSubprotocol]. They are removed from a message
// before the ordinary decoders see it, so other connections neither pay for them nor change their behavior.

// DecodeAttachedRequest is like [DecodeRequest] for a link with [AttachmentSubprotocol].
func DecodeAttachedRequest(data []byte) (*Request, error) {
	m, err := splitMessage(data)
	if err != nil {
		return nil, err
	}
	r, err := DecodeRequest(m.text)
	if err != nil {
		return nil, err
	}
	switch m.accept {
	case "":
		r.Attachments = true
	case codec.CBOR{}.Name():
		r.Attachments, r.Accept = true, m.accept
	case codec.JSON{}.Name():
	default:
		return nil, errorf(rpcerr.InvalidRequest, `field "accept" must be "json" or "cbor", not %q`, truncate(m.accept))
	}
	if err := m.attach(r.attach); err != nil {
		return nil, err
	}
	return r, nil
}

// attach puts v at pointer, and reports whether that selects a null which an attachment may replace.
func (r *Request) attach(pointer string, v codec.Value) bool {
	steps := strings.SplitN(pointer, "/", 6)
	if len(steps) != 5 || steps[0] != "" || steps[1] != "cmds" {
		return false
	}
	i, ok := indexIn(steps[2], len(r.Commands))
	if !ok {
		return false
	}
	switch c, last := &r.Commands[i], steps[4]; steps[3] {
	case "args":
		n, ok := indexIn(last, len(c.Args))
		return ok && replaceNull(&c.Args[n], v)
	case "kwargs":
		key := pointerUnescaper.Replace(last)
		if arg, ok := c.Kwargs[key]; ok && replaceNull(&arg, v) {
			c.Kwargs[key] = arg
			return true
		}
	case "optional":
		return last == "fallback" && c.Options != nil && c.Options.Optional != nil && replaceNull(&c.Options.Optional.Fallback, v)
	}
	return false
}

// DecodeAttachedWorkerResponse is like [DecodeWorkerResponse] for a link with [AttachmentSubprotocol].
func DecodeAttachedWorkerResponse(data []byte) (*WorkerResponse, error) {
	m, err := splitMessage(data)
	if err != nil {
		return nil, err
	}
	r, err := DecodeWorkerResponse(m.text)
	if err == nil {
		err = m.attach(r.attach)
	}
	if err != nil {
		return nil, err
	}
	return r, nil
}

// attach is like [Request.attach].
func (r *WorkerResponse) attach(pointer string, v codec.Value) bool {
	want := "/answer"
	if r.Item {
		want = "/item"
	}
	return pointer == want && r.Error == nil && !r.Streamed && replaceNull(&r.Value, v)
}

// indexIn parses an index into a list of n elements.
func indexIn(step string, n int) (int, bool) {
	i, err := strconv.Atoi(step)
	return i, err == nil && i >= 0 && i < n && step == strconv.Itoa(i)
}

// replaceNull sets *dst to v if it is JSON's null, which an earlier attachment is not.
func replaceNull(dst *codec.Value, v codec.Value) bool {
	if _, isJSON := dst.Codec().(codec.JSON); !isJSON || !dst.IsNull() {
		return false
	}
	*dst = v
	return true
}

// attachedMessage is a message that is split into its parts.
type attachedMessage struct {
	text   []byte // without "cbor" and "accept"
	accept string
	list   []byte // the value of "cbor", or nil
	rest   []byte // the attachments
}

var attachmentKeys = [][]byte{[]byte(`"cbor"`), []byte(`"accept"`)}

// splitMessage splits a message that may have attachments. The parts may alias data.
func splitMessage(data []byte) (m attachedMessage, err error) {
	if m.text = data; HasAttachments(data) {
		if len(data) < attachmentPrefix || uint64(binary.BigEndian.Uint32(data[1:])) > uint64(len(data)-attachmentPrefix) {
			return m, attachmentError("the message of %d bytes is shorter than its JSON text", len(data))
		}
		end := attachmentPrefix + int(binary.BigEndian.Uint32(data[1:]))
		m.text, m.rest = data[attachmentPrefix:end:end], data[end:]
	}
	if mayHaveKey(m.text, attachmentKeys) {
		err = m.extractFields()
	}
	return m, err
}

// extractFields moves "cbor" and "accept" out of the text.
func (m *attachedMessage) extractFields() error {
	data, d := m.text, fastReader{data: m.text}
	var blanks []codec.Span // what to remove: the two members, each with one comma
	var err error
	var seen fieldSet
	kept, previous := false, jsontext.SkipSpace(data, 0)+len("{") // previous is where the last member ends
	ok := d.message(func(key []byte, i int) int {
		_, end := d.value(i, 1)
		if end < 0 {
			return end
		}
		from := previous
		switch previous = end; string(jsontext.UnquoteKey(key)) {
		case "cbor":
			if m.list = data[i:end]; seen.once(0, end) < 0 {
				err = attachmentError(`field "cbor" is duplicated`)
			}
		case "accept":
			if d.null(i) < 0 && d.str(i, &m.accept) < 0 || seen.once(1, end) < 0 {
				err = errorf(rpcerr.InvalidRequest, `field "accept" must be one string`)
			}
		default:
			kept = true
			return end
		}
		if next := jsontext.SkipSpace(data, end); !kept && next < len(data) && data[next] == ',' {
			previous = next + 1 // no member precedes it, so the comma after it goes
		}
		blanks = append(blanks, codec.Span{Start: from, End: previous})
		return end
	})
	if !ok || !utf8.Valid(m.list) {
		return decode(data, new(struct{})) // for a precise error
	}
	if err != nil || len(blanks) == 0 {
		return err
	}
	m.text = slices.Clone(data)
	for _, blank := range blanks {
		for i := blank.Start; i < blank.End; i++ {
			m.text[i] = ' ' // keeps the offsets in errors
		}
	}
	return nil
}

// attach validates each attachment and passes it to put, which reports whether its pointer is valid.
func (m *attachedMessage) attach(put func(pointer string, v codec.Value) bool) (err error) {
	d, rest := fastReader{data: m.list}, m.rest
	if m.list != nil && d.null(0) < 0 && d.list(0, func(_, i int) int {
		pointer, size, end := d.attachmentEntry(i)
		switch {
		case end < 0:
			return end
		case size > len(rest):
			err = attachmentError("%q has %d bytes, but only %d are left in the message", truncate(pointer), size, len(rest))
		default:
			err = putAttachment(pointer, rest[:size:size], put)
			rest = rest[size:]
		}
		if err != nil {
			return -1
		}
		return end
	}) < 0 {
		return cmp.Or(err, error(attachmentError(`field "cbor" must be a list of [pointer, length] pairs`)))
	}
	if len(rest) > 0 {
		return attachmentError(`%d bytes at the end of the message are not listed in field "cbor"`, len(rest))
	}
	return nil
}

// attachmentEntry reads one [pointer, length] pair.
func (d *fastReader) attachmentEntry(i int) (pointer string, size, end int) {
	size = -1
	end = d.list(i, func(n, i int) int {
		switch n {
		case 0:
			return d.str(i, &pointer)
		case 1:
			return d.decode(i, &size)
		}
		return -1
	})
	if size < 0 {
		return "", 0, -1
	}
	return pointer, size, end
}

// putAttachment validates one attachment and passes it to put.
func putAttachment(pointer string, data []byte, put func(pointer string, v codec.Value) bool) error {
	data, err := validDefinite(data)
	switch {
	case errors.Is(err, codec.ErrDepth):
		return malformed(err, "")
	case err != nil:
		return attachmentError("%q is not one valid CBOR item: %v", truncate(pointer), cmp.Or(errors.Unwrap(err), err))
	}
	if !put(pointer, codec.Raw(codec.CBOR{}, cborext.Mark(data))) {
		return attachmentError("%q does not point to the null of an argument, fallback, answer or item, or is listed twice", truncate(pointer))
	}
	return nil
}

// validDefinite is [Definite] followed by checkCBOR, with a single pass over data that has definite lengths.
func validDefinite(data []byte) ([]byte, error) {
	if isValidCBOR(data) {
		return data, nil
	}
	data, err := Definite(data)
	if err != nil {
		return nil, err
	}
	return data, checkCBOR(data)
}

func attachmentError(format string, args ...any) *rpcerr.Error {
	return errorf(rpcerr.InvalidRequest, "malformed attachments: "+format, args...)
}
