package wire

import (
	"github.com/mpreg/mpreg/codec"
	"github.com/mpreg/mpreg/internal/rpcerr"
)

// Item writes an ITEM frame for request id. It returns an *rpcerr.Error if the item cannot be
// encoded or the frame exceeds limit bytes (0 means unlimited).
func (f *Frame) Item(id uint64, item codec.Value, limit int64) error {
	return f.item(KindItem, id, item, limit)
}

func (f *Frame) item(kind FrameKind, id uint64, item codec.Value, limit int64) error {
	f.begin(kind, id)
	if err := f.value(item); err != nil {
		return f.abort(errorf(rpcerr.Internal, "cannot encode stream item: %v", err))
	}
	if limit > 0 && int64(f.Size()) > limit {
		e := itemTooLarge(limit)
		if kind == KindItem { // an item of an input stream is an argument
			e = e.AboutResult()
		}
		return f.abort(e)
	}
	return nil
}

// DecodeItem decodes the body of an ITEM frame. The item aliases body, which must not be
// modified afterwards. Errors are of type *rpcerr.Error.
func DecodeItem(body []byte, codecs CodecLookup) (codec.Value, error) {
	return decodeItem(KindItem, body, codecs)
}

func decodeItem(kind FrameKind, body []byte, codecs CodecLookup) (codec.Value, error) {
	d := frameReader{kind: kind, data: body, codecs: codecs}
	item := d.value("item")
	d.end()
	if d.err != nil {
		return codec.Value{}, d.err
	}
	return item, nil
}

// Credit writes a CREDIT frame, which extends the flow control window of request id. items
// and bytes are capped at maxWindow and maxWindowBytes.
func (f *Frame) Credit(id, items, bytes uint64) {
	f.begin(KindCredit, id)
	f.uvarint(min(items, maxWindow))
	f.uvarint(min(bytes, maxWindowBytes))
}

// DecodeCredit decodes the body of a CREDIT frame. It rejects values above maxWindow and
// maxWindowBytes. Errors are of type *rpcerr.Error.
func DecodeCredit(body []byte) (items, bytes uint64, err error) {
	d := frameReader{kind: KindCredit, data: body}
	items = d.uvarintMax("items", maxWindow)
	bytes = d.uvarintMax("bytes", maxWindowBytes)
	d.end()
	if d.err != nil {
		return 0, 0, d.err
	}
	return items, bytes, nil
}

// Pull writes a PULL frame, which grants credit for the input stream of request id.
func (f *Frame) Pull(id uint64, credit int64) {
	f.begin(KindPull, id)
	f.uvarint(clamp(credit, maxWindowBytes))
}

// DecodePull decodes the body of a PULL frame. Errors are of type *rpcerr.Error.
func DecodePull(body []byte) (credit int64, err error) {
	return decodeCount(KindPull, "credit", body)
}

// InputItem writes an INPUT frame for request id. It is like [Frame.Item].
func (f *Frame) InputItem(id uint64, item codec.Value, limit int64) error {
	return f.item(KindInput, id, item, limit)
}

// DecodeInputItem decodes the body of an INPUT frame. It is like [DecodeItem].
func DecodeInputItem(body []byte, codecs CodecLookup) (codec.Value, error) {
	return decodeItem(KindInput, body, codecs)
}

// End writes an END frame, which completes the input stream of request id after the given number of items.
func (f *Frame) End(id uint64, items int64) {
	f.begin(KindEnd, id)
	f.uvarint(clamp(items, maxWindowBytes))
}

// DecodeEnd decodes the body of an END frame. Errors are of type *rpcerr.Error.
func DecodeEnd(body []byte) (items int64, err error) { return decodeCount(KindEnd, "items", body) }

func decodeCount(kind FrameKind, field string, body []byte) (int64, error) {
	d := frameReader{kind: kind, data: body}
	n := d.uvarintMax(field, maxWindowBytes)
	d.end()
	if d.err != nil {
		return 0, d.err
	}
	return int64(n), nil
}
