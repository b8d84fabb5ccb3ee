package codec_test

import (
	"testing"
	"time"

	"github.com/mpreg/mpreg/codec"
)

func TestMalformedFieldsOfStruct(t *testing.T) {
	for name, data := range map[string]string{
		"a key that is not UTF-8": "\xa1\x61\xff\x01",
		"a time that is no date":  "\xa1\x62at\xc0\x64soon",
	} {
		var event struct {
			At time.Time `json:"at"`
		}
		if err := (codec.CBOR{}).Decode([]byte(data), &event); err == nil {
			t.Errorf("%s: decoded as %+v", name, event)
		}
	}
}
