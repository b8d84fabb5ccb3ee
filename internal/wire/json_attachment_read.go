package wire

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"errors"
	"slices"
	"strconv"
	"strings"

	"github.com/mpreg/mpreg/codec"
	"github.com/mpreg/mpreg/internal/rpcerr"
	"github.com/mpreg/mpreg/internal/wire/cborext"
)

// DecodeAttachedRequest is like [DecodeRequest] for a link with [AttachmentSubprotocol].
func DecodeAttachedRequest(data []byte) (*Request, error) {
	d := jsonReader{attachable: true}
	r, err := d.validRequest(data)
	if err != nil {
		return nil, err
	}
	var accept string
	if d.accept.Decode(&accept) != nil {
		return nil, errorf(rpcerr.InvalidRequest, `field "accept" must be one string`)
	}
	switch accept {
	case "":
		r.Attachments = true
	case codec.CBOR{}.Name():
		r.Attachments = true
		r.Accept = accept
	case codec.JSON{}.Name():
	default:
		return nil, errorf(rpcerr.InvalidRequest, `field "accept" must be "json" or "cbor", not %q`, truncate(accept))
	}
	if err := d.attach(r.attach); err != nil {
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
	d := jsonReader{attachable: true}
	return d.workerResponse(data)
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

// maxUnchangedMessage is the size above which decoding may overwrite the text of a message with attachments, and so must happen
// only once. That saves a copy of an array; see [cborext.MarkAt]. A link never reuses such a message.
const maxUnchangedMessage = 64 << 10

// split sets the text and the attachments of a message.
func (d *jsonReader) split(data []byte) error {
	d.text = data
	if !d.attachable || !HasAttachments(data) {
		return nil
	}
	if len(data) < attachmentPrefix || uint64(binary.BigEndian.Uint32(data[1:])) > uint64(len(data)-attachmentPrefix) {
		return attachmentError("the message of %d bytes is shorter than its JSON text", len(data))
	}
	end := attachmentPrefix + int(binary.BigEndian.Uint32(data[1:]))
	d.text = data[attachmentPrefix:end:end]
	d.attached = data[end:]
	if len(data) > maxUnchangedMessage && len(d.text) < len(d.attached) {
		d.text = bytes.Clone(d.text)
		d.whole = data
	}
	return nil
}

// attachmentField reports whether a member is one that only exists under [AttachmentSubprotocol], and records it.
func (d *jsonReader) attachmentField(key []byte, v codec.Value) bool {
	switch string(key) {
	case "cbor":
		if !d.attachmentList.IsNull() {
			d.err = attachmentError(`field "cbor" is duplicated`)
		}
		d.attachmentList = v
	case "accept":
		if !d.accept.IsNull() {
			d.err = errorf(rpcerr.InvalidRequest, `field "accept" must be one string`)
		}
		d.accept = v
	default:
		return false
	}
	return true
}

// attach validates each attachment and passes it to put, which reports whether its pointer is valid.
func (d *jsonReader) attach(put func(pointer string, v codec.Value) bool) (err error) {
	entries := jsonReader{text: d.attachmentList.Bytes()}
	rest := d.attached
	if !d.attachmentList.IsNull() && entries.list(0, func(_, i int) int {
		pointer, size, end := entries.attachmentEntry(i)
		switch {
		case end < 0:
			return end
		case size > len(rest):
			err = attachmentError("%q has %d bytes, but only %d are left in the message", truncate(pointer), size, len(rest))
		default:
			buf := rest[:size:size]
			if d.whole != nil && len(rest) == len(d.attached) { // only the first has unused bytes before it
				buf = slices.Clip(d.whole[:len(d.whole)-len(rest)+size])
			}
			err = putAttachment(pointer, buf, len(buf)-size, put)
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
func (d *jsonReader) attachmentEntry(i int) (pointer string, size, end int) {
	size = -1
	end = d.list(i, func(n, i int) int {
		switch n {
		case 0:
			return d.str(i, &pointer)
		case 1:
			return d.field(i, 1, nil, &size)
		}
		return -1
	})
	if size < 0 {
		return "", 0, -1
	}
	return pointer, size, end
}

// putAttachment validates the attachment buf[at:] and passes it to put. It may overwrite buf if at is positive.
func putAttachment(pointer string, buf []byte, at int, put func(pointer string, v codec.Value) bool) error {
	data, err := validDefinite(buf[at:])
	switch {
	case errors.Is(err, codec.ErrDepth):
		return malformed(err, "")
	case err != nil:
		return attachmentError("%q is not one valid CBOR item: %v", truncate(pointer), cmp.Or(errors.Unwrap(err), err))
	}
	data = cborext.KeepOrder(data)
	if at > 0 && &data[0] == &buf[at] {
		data = cborext.MarkAt(buf, at)
	} else {
		data = cborext.Mark(data)
	}
	if !put(pointer, codec.Raw(codec.CBOR{}, data)) {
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
