package codec_test

import (
	"testing"

	"github.com/mpreg/mpreg/codec"
)

func TestNodeBuffer(t *testing.T) {
	for text, want := range map[string]string{
		`{"type":"Buffer","data":[104,105]}`:       "hi",
		`{ "data": [104], "type": "Buffer" }`:      "h",
		`{"type":"Buffer","data":[256]}`:           "error",
		`{"type":"Buffer","data":"aGk="}`:          "error",
		`{"type":"Buffer"}`:                        "error",
		`{"type":"Uint16Array","data":[104, 105]}`: "error",
	} {
		var got struct {
			File []byte
			N    int
		}
		if err := codec.Raw(codec.JSON{}, []byte(`{"File":`+text+`,"N":1}`)).DecodeArgument(&got); err != nil {
			got.File, got.N = []byte("error"), 1
		}
		if string(got.File) != want || got.N != 1 {
			t.Errorf("%s: got %q and %d, want %q", text, got.File, got.N, want)
		}
	}
}
