package wire

import (
	"errors"
	"math"
	"strconv"

	"github.com/mpreg/mpreg/codec"
	"github.com/mpreg/mpreg/internal/rpcerr"
)

// resultTLVs writes the optional parts of a RESULT: execution reports, a stream's item
// count, failed optional commands, the shards of fan-outs and a chain's progress.
func (f *Frame) resultTLVs(r *Response, limit int64) error {
	count := btoi(r.Intermediate != nil) + btoi(r.Summary != nil) + btoi(r.Streamed) + btoi(len(r.LeftOut) > 0) +
		btoi(len(r.Shards) > 0) + btoi(r.Chain != nil)
	f.count(count)
	if r.Intermediate != nil {
		data, err := encodeLevels(r.Intermediate, limit)
		if err != nil {
			return err
		}
		f.uvarint(tagLevels)
		f.bytes(data)
	}
	if r.Summary != nil {
		data, err := codec.CBOR{}.Append(nil, r.Summary)
		if err != nil {
			return reportError(err)
		}
		f.uvarint(tagSummary)
		f.bytes(data)
	}
	if r.Streamed {
		f.numbersTLV(tagItems, uint64(max(r.Items, 0)))
	}
	if len(r.LeftOut) > 0 {
		var content Frame
		if err := content.leftOut(r.LeftOut, limit); err != nil {
			return err
		}
		f.uvarint(tagLeftOut)
		f.nested(&content)
	}
	if len(r.Shards) > 0 {
		var content Frame
		content.shards(r.Shards)
		f.uvarint(tagShards)
		f.nested(&content)
	}
	if r.Chain != nil {
		var content Frame
		if err := content.chainProgress(r.Chain); err != nil {
			return err
		}
		f.uvarint(tagProgress)
		f.nested(&content)
	}
	return nil
}

func reportError(err error) *rpcerr.Error {
	return errorf(rpcerr.Internal, "cannot encode execution report as CBOR: %v", err)
}

// encodeLevels encodes levels and fails if they exceed limit. It omits accumulated
// results, which grow quadratically and which the receiver can reconstruct.
func encodeLevels(levels []Level, limit int64) ([]byte, error) {
	list := make([]codec.Value, len(levels))
	size := 0
	for i := range levels {
		form, err := newFrameLevel(&levels[i])
		if err != nil {
			return nil, reportError(err)
		}
		data, err := codec.CBOR{}.Append(nil, form)
		if err != nil {
			return nil, reportError(err)
		}
		if size += len(data); limit > 0 && int64(size) > limit {
			return nil, responseTooLarge(limit)
		}
		list[i] = codec.Raw(codec.CBOR{}, data)
	}
	data, err := codec.CBOR{}.Append(nil, list)
	if err != nil {
		return nil, reportError(err)
	}
	return data, nil
}

// resultTLVs is the inverse of Frame.resultTLVs.
func (d *frameReader) resultTLVs(r *Response) {
	var levels, summary bool
	for range d.count("tlvs", 2) {
		tag, data := d.uvarint("tlvs"), d.bytes("tlvs")
		switch {
		case d.err != nil:
			return
		case tag == tagLevels:
			if !once(&levels) {
				d.fail("intermediate_results", "is duplicated")
				return
			}
			r.Intermediate = d.levels(data)
		case tag == tagSummary:
			if !once(&summary) {
				d.fail("execution_summary", "is duplicated")
				return
			}
			r.Summary = d.summary(data)
		case tag == tagItems:
			if !once(&r.Streamed) {
				d.fail("items", "is duplicated")
				return
			}
			d.nested(data, func() { r.Items = int64(d.uvarintMax("items", math.MaxInt64)) })
		case tag == tagLeftOut:
			if r.LeftOut != nil {
				d.fail("left_out", "is duplicated")
				return
			}
			d.nested(data, func() { r.LeftOut = d.leftOut() })
		case tag == tagShards:
			if r.Shards != nil {
				d.fail("shards", "is duplicated")
				return
			}
			d.nested(data, func() { r.Shards = d.shards() })
		case tag == tagProgress:
			if r.Chain != nil {
				d.fail("chain", "is duplicated")
				return
			}
			d.nested(data, func() { r.Chain = d.chainProgress() })
		default:
			d.unknownTag(tag)
		}
	}
}

func (d *frameReader) summary(data []byte) *Summary {
	s := new(Summary)
	if err := decodeMap(data, s); err != nil {
		d.fail("execution_summary", "is malformed: %v", err)
		return nil
	}
	return s
}

func (d *frameReader) levels(data []byte) []Level {
	const field = "intermediate_results"
	if _, _, ok := (codec.CBOR{}).Find(data, strconv.Itoa(MaxCommands)); ok {
		// Check before allocating, because a level can be encoded in a single byte.
		d.reject(limitError(field+"_entries", MaxCommands, "field %q has more than %d entries", field, MaxCommands))
		return nil
	}
	forms := []frameLevel{}
	if err := (codec.CBOR{}).Decode(data, &forms); err != nil {
		d.fail(field, "is malformed: %v", mapError(errors.Unwrap(err)))
		return nil
	}
	levels := make([]Level, len(forms))
	for i := range levels {
		levels[i] = forms[i].level(d)
	}
	return levels
}

// frameLevel is the binary representation of a Level. Each result is a byte string that
// holds the value in its own codec.
type frameLevel struct {
	RequestID       string            `json:"request_id"`
	Index           int               `json:"level_index"`
	Results         map[string][]byte `json:"level_results"`
	TotalLevels     int               `json:"total_levels"`
	CompletedLevels int               `json:"completed_levels"`
	Timestamp       float64           `json:"timestamp"`
	ExecutionTimeMS float64           `json:"execution_time_ms"`
}

// newFrameLevel converts l, omitting its accumulated results.
func newFrameLevel(l *Level) (*frameLevel, error) {
	form := &frameLevel{
		RequestID: l.RequestID, Index: l.Index, Results: make(map[string][]byte, len(l.Results)),
		TotalLevels: l.TotalLevels, CompletedLevels: l.CompletedLevels,
		Timestamp: l.Timestamp, ExecutionTimeMS: l.ExecutionTimeMS,
	}
	for name, v := range l.Results {
		var f Frame
		if err := f.value(DescribeLease(v)); err != nil {
			return nil, err
		}
		encoded := make([]byte, 0, f.Size())
		for _, part := range f.Parts(nil) {
			encoded = append(encoded, part...)
		}
		form.Results[name] = encoded
	}
	return form, nil
}

// level is the inverse of newFrameLevel. It records errors in d.
func (form *frameLevel) level(d *frameReader) Level {
	l := Level{
		RequestID: form.RequestID, Index: form.Index, Results: make(Results, len(form.Results)),
		TotalLevels: form.TotalLevels, CompletedLevels: form.CompletedLevels,
		Timestamp: form.Timestamp, ExecutionTimeMS: form.ExecutionTimeMS,
	}
	for name, data := range form.Results {
		l.Results[name] = form.value(d, data)
	}
	return l
}

func (form *frameLevel) value(d *frameReader, data []byte) codec.Value {
	const field = "level_results"
	in := frameReader{kind: d.kind, data: data, codecs: d.codecs}
	v := in.value(field)
	if in.end(); in.err != nil {
		d.reject(in.err)
	}
	return v
}

// once sets *seen and reports whether it was previously false.
func once(seen *bool) bool {
	dup := *seen
	*seen = true
	return !dup
}
