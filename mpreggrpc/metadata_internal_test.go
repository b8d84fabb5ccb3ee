package mpreggrpc

import (
	"net/url"
	"strings"
	"testing"

	"google.golang.org/grpc/metadata"
)

func TestEncodeMetadata(t *testing.T) {
	var everyByte []byte
	for b := range 256 {
		everyByte = append(everyByte, byte(b))
	}
	for _, md := range []metadata.MD{
		nil,
		{"": {""}, "none": nil, "twice": {"b", "a"}},
		{"key-bin": {strings.Repeat(string(everyByte), 20)}, string(everyByte): {"x y"}},
	} {
		if got, want := encodeMetadata(md), url.Values(md).Encode(); got != want {
			t.Errorf("encodeMetadata(%q) = %q, want %q", md, got, want)
		}
	}
}
