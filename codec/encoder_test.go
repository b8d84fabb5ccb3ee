package codec_test

import (
	"bytes"
	"encoding/hex"
	"encoding/json"
	"errors"
	"math"
	"net/netip"
	"reflect"
	"strings"
	"testing"

	"github.com/fxamacker/cbor/v2"

	"github.com/mpreg/mpreg/codec"
)

func TestTagIsEncodedAsTag(t *testing.T) {
	type link struct{ To cbor.Tag }
	want := link{cbor.Tag{Number: 32, Content: []any{int64(1), "a"}}}
	v := encode(t, codec.CBOR{}, want)
	if got := hex.EncodeToString(v.Bytes()); got != "a162546fd82082016161" {
		t.Errorf("got %s, want %q", got, "a162546fd82082016161")
	}
	var got link
	if err := v.Decode(&got); err != nil || !reflect.DeepEqual(got, want) {
		t.Errorf("got %v, %v, want %v", got, err, want)
	}
	cyclic := &cbor.Tag{Number: 32}
	cyclic.Content = cyclic
	if _, err := codec.Encode(codec.CBOR{}, cyclic); !errors.Is(err, codec.ErrDepth) {
		t.Errorf("a cycle: %v", err)
	}
}

func TestFieldIsEncodedRegardlessOfOthers(t *testing.T) {
	values := append([]any{
		[]float64{1}, map[string]float32{"a": 2}, struct{ F float64 }{3}, netip.Addr{}, cbor.Tag{Number: 32, Content: "a"},
	}, dynamicValues...)
	for _, c := range codecs {
		for _, x := range values {
			alone, err := codec.Encode(c, x)
			if err != nil {
				continue
			}
			for _, other := range []any{nil, 2.0, 2.5, errors.New("failed"), json.Number("1")} {
				got, _ := encode(t, c, struct{ A, B any }{x, other}).Get("A")
				if !bytes.Equal(got.Bytes(), alone.Bytes()) {
					t.Errorf("%s: %#v is %s beside %#v, and %s alone", c.Name(), x, got, other, alone)
				}
			}
		}
	}
}

type unencodable struct{}

var errUnencodable = errors.New("no text")

func (unencodable) MarshalText() ([]byte, error) { return nil, errUnencodable }

func TestEncodingErrorsHavePaths(t *testing.T) {
	type row[T any] struct {
		Cells map[int][]T `json:"cells"`
	}
	for _, test := range []struct {
		c     codec.Codec
		v     any
		cause string
	}{
		{codec.JSON{}, row[float64]{map[int][]float64{7: {0, math.NaN()}}}, "cannot represent NaN"},
		{codec.CBOR{}, row[string]{map[int][]string{7: {"", "\xff"}}}, "UTF-8"},
		{codec.JSON{}, row[any]{map[int][]any{7: {nil, unencodable{}}}}, "no text"},
		{codec.CBOR{}, row[*unencodable]{map[int][]*unencodable{7: {nil, {}}}}, "no text"},
		{codec.CBOR{}, row[*func()]{map[int][]*func(){7: {nil, new(func())}}}, "unsupported type"},
		{codec.JSON{}, row[json.RawMessage]{map[int][]json.RawMessage{7: {nil, []byte("{")}}}, "unexpected end"},
	} {
		_, err := codec.Encode(test.c, test.v)
		if err == nil || !strings.Contains(err.Error(), "at /cells/7/1: ") || !strings.Contains(err.Error(), test.cause) {
			t.Errorf("%T in %s: %v", test.v, test.c.Name(), err)
		}
	}
}

// tally adds to its receiver, as the types of repeated flags do.
type tally []string

func (t *tally) UnmarshalText(text []byte) error {
	*t = append(*t, string(text))
	return nil
}

func TestFastPathFallsBackPerField(t *testing.T) {
	type host struct {
		Addr    netip.Addr
		Aliases []netip.Addr
		Port    int `json:",string" cbor:"1,keyasint"`
		Raw     codec.Value
		Backup  *host
	}
	for _, c := range codecs {
		want := host{Addr: netip.IPv6Loopback(), Aliases: []netip.Addr{{}}, Port: 80, Raw: encode(t, c, 1)}
		want.Backup = new(want)
		var got host
		if err := encode(t, c, want).Decode(&got); err != nil || !reflect.DeepEqual(got, want) || !codec.StaysOnTypedPath(c, want) {
			t.Errorf("%s: got %+v, %v; on the fast path: %t", c.Name(), got, err, codec.StaysOnTypedPath(c, want))
		}
		// The second key for List sends the whole value to the general path, after A has been decoded.
		var twice struct {
			A    tally
			List []int
		}
		err := encode(t, c, map[string]any{"A": "x", "List": []int{1}, "list": []int{2}}).Decode(&twice)
		if err != nil || len(twice.A) != 1 {
			t.Errorf("%s: got %v, %v", c.Name(), twice, err)
		}
	}
}
