package codec_test

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/mpreg/mpreg/codec"
)

// TestBrokenText: a string that would arrive as another is rejected, as an argument, as a result and
// on its way into CBOR. Decode reads it as encoding/json does.
func TestBrokenText(t *testing.T) {
	for text, want := range map[string]string{ // want is the string, or what the error says
		`"\ud83d\ude00 \uD83D\uDE00"`: "😀 😀",
		`"\\ud83d \ufffd �"`:          `\ud83d � �`,
		`"\\\ud83d"`:                  `an unpaired surrogate \ud83d`,
		`"a\ude00\ud83d"`:             `an unpaired surrogate \ude00`,
		`"\ud83dx"`:                   `an unpaired surrogate \ud83d`,
		"\"\xff\"":                    "invalid UTF-8",
	} {
		v := codec.Raw(codec.JSON{}, []byte(text))
		for name, decode := range map[string]func(x *string) error{
			"an argument": func(x *string) error { return v.DecodeArgument(x) },
			"a result":    func(x *string) error { return v.DecodeResult(x) },
			"CBOR": func(x *string) error {
				in, err := v.In(codec.CBOR{})
				if err != nil {
					return err
				}
				return in.Decode(x)
			},
		} {
			var got string
			err := decode(&got)
			if err == nil && got != want || err != nil && !strings.Contains(err.Error(), want) {
				t.Errorf("%s as %s became %q, %v; want %s", text, name, got, err, want)
			}
		}
		var raw json.RawMessage
		if err := v.DecodeArgument(&raw); err != nil || string(raw) != text {
			t.Errorf("%s as raw JSON became %s, %v", text, raw, err)
		}
		var got string
		if err := v.Decode(&got); err != nil {
			t.Errorf("%s: %v", text, err)
		}
	}
}
