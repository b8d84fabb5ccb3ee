package main

import (
	"bytes"
	"testing"

	"google.golang.org/protobuf/proto"

	"github.com/mpreg/mpreg/bench/echopb"
)

func TestMessageCodecMatchesProtobuf(t *testing.T) {
	sent := &echopb.Message{Name: itemName, N: 1999, Data: newMessage(200).Data}
	want, err := proto.Marshal(sent)
	if err != nil {
		t.Fatal(err)
	}
	encoded, err := messageCodec{}.Marshal(sent)
	if err != nil || !bytes.Equal(encoded.Materialize(), want) {
		t.Fatalf("encoded as %x, %v, want %x", encoded.Materialize(), err, want)
	}
	got := new(echopb.Message)
	if err := (messageCodec{}).Unmarshal(encoded, got); err != nil || !proto.Equal(got, sent) {
		t.Errorf("decoded as %v, %v, want %v", got, err, sent)
	}
}
