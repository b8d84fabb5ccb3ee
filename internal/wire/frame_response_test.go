package wire_test

import (
	"bytes"
	"errors"
	"fmt"
	"maps"
	"math"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"pgregory.net/rapid"

	"github.com/mpreg/mpreg/codec"
	"github.com/mpreg/mpreg/internal/rpcerr"
	"github.com/mpreg/mpreg/internal/wire"
)

// responseThroughFrame encodes a response and decodes it again.
func responseThroughFrame(tb rapid.TB, r *wire.Response) *wire.Response {
	tb.Helper()
	var f wire.Frame
	if err := f.Response(1, r, 0); err != nil {
		tb.Fatal(err)
	}
	h, body, err := wire.DecodeFrameHeader(frameBytes(&f))
	if err != nil {
		tb.Fatal(err)
	}
	got, err := decodeAccumulated(h, body)
	if err != nil {
		tb.Fatal(err)
	}
	return got
}

// decodeAccumulated decodes a response and reconstructs the accumulated results, which
// frames omit.
func decodeAccumulated(h wire.FrameHeader, body []byte) (*wire.Response, error) {
	r, err := wire.DecodeFrameResponse(h, body, lookupCodec)
	if err != nil {
		return nil, err
	}
	total := wire.Results{}
	for i := range r.Intermediate {
		maps.Copy(total, r.Intermediate[i].Results)
		r.Intermediate[i].AccumulatedResults = maps.Clone(total)
	}
	return r, nil
}

// panicking is a detail that can't be encoded.
type panicking struct{}

func (panicking) MarshalJSON() ([]byte, error) { panic("no") }

// Error details have the same Go types in both encodings.
func TestFrameErrorDetails(t *testing.T) {
	details := map[string]any{
		"text": "é", "bad text": "\xff", "int": 7, "int64": int64(math.MinInt64), "uint64": uint64(math.MaxUint64),
		"float": 1.0, "float32": float32(0.5), "bool": true, "null": nil, "texts": []string{"a"}, "bytes": []byte{1, 2},
		"list": []any{1, "x", 2.5}, "map": map[string]any{"k": []int{1}}, "time": time.Unix(1, 0).UTC(),
		"struct": struct{ A int }{1}, "stringer": errors.New("x"), "number keys": map[int]string{1: "a"},
		"cause": map[string]any{"code": rpcerr.Failed, "message": "boom", "details": map[string]any{"n": 1}}, "value": raw(`{"a":1.0}`),
		"NaN": math.NaN(), "channel": make(chan int), "panic": panicking{}, "bad key \xff": 1,
	}
	e := &rpcerr.Error{Code: rpcerr.Failed, Message: "m\xff", Details: details}
	message, err := wire.AppendResponse(nil, &wire.Response{U: "1", Error: e}, 0)
	if err != nil {
		t.Fatal(err)
	}
	want, err := wire.DecodeResponse(message)
	if err != nil {
		t.Fatal(err)
	}
	got := responseThroughFrame(t, &wire.Response{Error: e})
	if diff := cmp.Diff(want.Error, got.Error); diff != "" {
		t.Errorf("(-JSON +binary):\n%s", diff)
	}
	if _, there := got.Error.Details["NaN"]; there || len(got.Error.Details) != len(details)-3 {
		t.Errorf("%d details of %d arrived", len(got.Error.Details), len(details))
	}
	rapid.Check(t, func(t *rapid.T) {
		var tree any
		if err := raw(jsonText(t, 3)).Decode(&tree); err != nil {
			t.Skip(err) // 1E+400
		}
		e := rpcerr.New(rpcerr.Failed, rpcerr.ExecutedMaybe, "m").WithDetail("x", tree)
		got := responseThroughFrame(t, &wire.Response{Error: e})
		if diff := cmp.Diff(map[string]any{"x": tree}, got.Error.Details); diff != "" {
			t.Fatalf("(-want +got):\n%s", diff)
		}
	})
}

// Application codes are preserved, and invalid codes become Failed.
func TestFrameErrorCode(t *testing.T) {
	for code, want := range map[rpcerr.Code]rpcerr.Code{
		rpcerr.NotFound: rpcerr.NotFound, 2000: 2000, 1: 1, math.MaxInt64: math.MaxInt64,
		0: rpcerr.Failed, -7: rpcerr.Failed, math.MinInt64: rpcerr.Failed,
	} {
		if got := responseThroughFrame(t, &wire.Response{Error: &rpcerr.Error{Code: code, Message: "m"}}); got.Error.Code != want {
			t.Errorf("%d: got %d, want %d", code, got.Error.Code, want)
		}
	}
}

// levels makes n levels of one result each.
func levels(n int, result codec.Value) []wire.Level {
	list := make([]wire.Level, n)
	for i := range list {
		list[i] = wire.Level{Index: i, Results: wire.Results{fmt.Sprint(i): result}}
	}
	return list
}

// An oversized or unencodable response returns an error and leaves the frame empty.
func TestFrameResponseLimit(t *testing.T) {
	var f wire.Frame
	large := raw(`"` + strings.Repeat("x", 40_000) + `"`)
	for name, r := range map[string]*wire.Response{
		"a result": {Results: []wire.Result{{Name: "a", Value: large}}},
		"results":  {Results: []wire.Result{{Name: "a", Value: raw("1")}, {Name: "b", Value: large}}},
		"levels":   {Intermediate: levels(3, large)},
		"an error": {Error: rpcerr.New(rpcerr.Failed, rpcerr.ExecutedMaybe, "%s", large.Bytes())},
		"details":  {Error: rpcerr.New(rpcerr.Failed, rpcerr.ExecutedMaybe, "m").WithDetail("x", string(large.Bytes()))},
	} {
		if err := f.Response(1, r, 0); err != nil {
			t.Fatalf("%s: %v", name, err)
		}
		size := int64(f.Size())
		if err := f.Response(1, r, size); err != nil {
			t.Errorf("%s: rejected at exactly its size: %v", name, err)
		}
		e := wireError(t, f.Response(1, r, size-1))
		if e.Code != rpcerr.ResourceExhausted || e.Details["limit"] != "message_bytes" || e.Details["max"] != size-1 || f.Size() != 0 {
			t.Errorf("%s: got %v, %v; %d bytes are left", name, e, e.Details, f.Size())
		}
	}
}

func TestFrameResponseUnsendable(t *testing.T) {
	var f wire.Frame
	bad := codec.Raw(missingCodec("Not A Name"), []byte{1})
	for name, row := range map[string]struct {
		response wire.Response
		code     rpcerr.Code
		says     string
	}{
		"a codec without a name": {wire.Response{Results: []wire.Result{{Name: "a", Value: bad}}}, rpcerr.Internal, "cannot encode result: invalid codec"},
		"a level with such a codec": {
			wire.Response{Intermediate: levels(1, bad)}, rpcerr.Internal, "invalid codec name",
		},
	} {
		e := wireError(t, f.Response(1, &row.response, 0))
		if e.Code != row.code || !strings.Contains(e.Message, row.says) || f.Size() != 0 {
			t.Errorf("%s: got %v; %d bytes are left", name, e, f.Size())
		}
	}
}

// A chain of 10,000 commands has as many levels. The frame must grow linearly.
func TestManyLevels(t *testing.T) {
	r := &wire.Response{Intermediate: levels(wire.MaxCommands, raw("1"))}
	var f wire.Frame
	if err := f.Response(1, r, 2<<20); err != nil {
		t.Fatal(err)
	}
	h, body, err := wire.DecodeFrameHeader(frameBytes(&f))
	if err != nil {
		t.Fatal(err)
	}
	got, err := wire.DecodeFrameResponse(h, body, nil)
	if err != nil || len(got.Intermediate) != wire.MaxCommands || len(got.Intermediate[wire.MaxCommands-1].Results) != 1 {
		t.Errorf("got %d levels, %v", len(got.Intermediate), err)
	}
}

// Level results are relayed verbatim, even in unknown codecs.
func TestLevelsKeepTheirBytes(t *testing.T) {
	for _, v := range []codec.Value{{}, raw(`{"b": [1.0,  2]}`), codec.Raw(codec.CBOR{}, []byte{0x82, 1, 2}), codec.Raw(missingCodec("x.pack"), []byte{1, 2})} {
		r := responseThroughFrame(t, &wire.Response{Intermediate: levels(1, v)})
		for _, got := range r.Intermediate[0].AccumulatedResults {
			if got.Codec().Name() != v.Codec().Name() || !bytes.Equal(got.Bytes(), v.Bytes()) {
				t.Errorf("got %s of %s, want %s of %s", got.Bytes(), got.Codec().Name(), v.Bytes(), v.Codec().Name())
			}
		}
		if len(r.Intermediate[0].AccumulatedResults) != 1 {
			t.Errorf("got %d results", len(r.Intermediate[0].AccumulatedResults))
		}
	}
}
