package wire

import (
	"maps"
	"testing"

	"pgregory.net/rapid"

	"github.com/mpreg/mpreg/codec"
)

// Consecutive requests share a buffer and cache, as on a node. Each must get its own
// headers, and earlier headers must not change.
func TestHeadersOfConsecutiveRequests(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		var before DecodeCache
		type pair struct{ got, want Headers }
		var all []pair
		headers := rapid.MapOfN(rapid.SampledFrom([]string{"a", "b", "c"}), rapid.SampledFrom([]string{"", "1", "2"}), 0, 3)
		for range rapid.IntRange(2, 8).Draw(t, "requests") {
			want := Headers(headers.Draw(t, "headers"))
			request := &Request{U: "u", EndToEnd: EndToEnd{Headers: want}, Commands: []Command{{Name: "f", Function: "f"}}}
			var read *Request
			if rapid.Bool().Draw(t, "json") {
				message, err := AppendRequest(nil, request)
				if err != nil {
					t.Fatal(err)
				}
				if read = new(RequestBuffer).TryDecodeJSON(message, "u", &before); read == nil {
					t.Fatalf("declined: %s", message)
				}
			} else {
				read = readCall(t, request, &before)
			}
			all = append(all, pair{read.Headers, want})
		}
		for i, p := range all {
			if !maps.Equal(p.got, p.want) {
				t.Errorf("request %d has the headers %v, want %v", i, p.got, p.want)
			}
		}
	})
}

func readCall(t *rapid.T, request *Request, before *DecodeCache) *Request {
	var f Frame
	if err := f.Request(1, request); err != nil {
		t.Fatal(err)
	}
	var data []byte
	for _, part := range f.Parts(nil) {
		data = append(data, part...)
	}
	head, body, err := DecodeFrameHeader(data)
	if err != nil {
		t.Fatal(err)
	}
	read, err := new(RequestBuffer).Decode(head, body, func(string) codec.Codec { return codec.JSON{} }, before)
	if err != nil {
		t.Fatal(err)
	}
	return read
}

// Other implementations may interleave headers with other TLVs or use a two-byte tag.
func TestInterleavedHeaders(t *testing.T) {
	a, b := []byte("\x03\x04\x01a\x011"), []byte("\x03\x04\x01b\x012")
	longB := []byte("\x83\x00\x04\x01b\x012")
	node := []byte("\x02\x01n")
	want := Headers{"a": "1", "b": "2"}
	var before DecodeCache
	for name, parts := range map[string][][]byte{
		"together": {a, b, node}, "apart": {a, node, b}, "long": {a, longB, node}, "long apart": {a, node, longB},
	} {
		for range 2 {
			d := frameReader{kind: KindCall, data: []byte{byte(len(parts))}, cache: &before}
			for _, part := range parts {
				d.data = append(d.data, part...)
			}
			var r Request
			if d.requestTLVs(&r); d.err != nil || d.left() > 0 {
				t.Fatalf("%s: %v, and %d bytes are left", name, d.err, d.left())
			}
			if !maps.Equal(r.Headers, want) || r.Node != "n" {
				t.Errorf("%s: the headers are %v, want %v", name, r.Headers, want)
			}
		}
		one := frameReader{kind: KindCall, data: append([]byte{1}, a...), cache: &before}
		var r Request
		if one.requestTLVs(&r); one.err != nil || !maps.Equal(r.Headers, Headers{"a": "1"}) {
			t.Errorf("after %s: the headers of a request with one are %v, %v", name, r.Headers, one.err)
		}
	}
}
