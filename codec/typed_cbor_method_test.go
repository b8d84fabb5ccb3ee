package codec_test

import (
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/mpreg/mpreg/codec"
	"github.com/mpreg/mpreg/internal/testkit/allocs"
)

// These keep their input, and append to it.
type (
	keptText struct{ input []byte }
	keptJSON struct{ input []byte }
)

func (k *keptText) UnmarshalText(text []byte) error {
	if string(text) == "bad" {
		return errors.New("it is bad")
	}
	k.input = append(text, '!') //nolint:gocritic // a method may do that
	return nil
}

func (k *keptJSON) UnmarshalJSON(text []byte) error {
	k.input = append(text, '!') //nolint:gocritic // a method may do that
	return nil
}

// Nodes and clients reuse the memory of CBOR that such methods have decoded.
func TestMethodsGetTheirOwnCopyOfCBOR(t *testing.T) {
	texts := []string{"", "12.50", `a"b`, "é", strings.Repeat("a", 64), strings.Repeat("b", 65), "c", strings.Repeat("d", 60), "e"}
	data, err := codec.CBOR{}.Append(nil, map[string]any{"Text": texts, "JSON": texts, "One": "1"})
	if err != nil {
		t.Fatal(err)
	}
	var got struct {
		Text []keptText
		JSON []*keptJSON
		One  keptJSON
	}
	if err := (codec.CBOR{}).Decode(data, &got); err != nil {
		t.Fatal(err)
	}
	clear(data)
	for i, text := range texts {
		quoted, _ := codec.JSON{}.Append(nil, text)
		if string(got.Text[i].input) != text+"!" || string(got.JSON[i].input) != string(quoted)+"!" || string(got.One.input) != `"1"!` {
			t.Errorf("%q arrived as %q and %q, beside %q", text, got.Text[i].input, got.JSON[i].input, got.One.input)
		}
	}
	data, _ = codec.CBOR{}.Append(nil, []string{"bad"})
	if err := (codec.CBOR{}).Decode(data, new([]keptText)); err == nil || !strings.Contains(err.Error(), "it is bad") {
		t.Errorf("got %v, want the method's error", err)
	}
}

func TestTimesInCBORNeedNoAllocation(t *testing.T) {
	var times any = make([]time.Time, 100)
	buf := make([]byte, 0, 1<<12)
	if n := allocs.PerRun(t, 10, func() { _, _ = codec.CBOR{}.Append(buf, times) }); n > 1 {
		t.Errorf("100 times take %.0f allocations", n)
	}
}
