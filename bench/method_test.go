package main

import (
	"context"
	"strings"
	"testing"

	"google.golang.org/protobuf/proto"

	"github.com/mpreg/mpreg/bench/echopb"
)

func TestWireMatchesProtobuf(t *testing.T) {
	unusual := &echopb.Order{
		N: -1, Payment: &echopb.Order_Voucher{}, Note: new(""),
		Lines: []*echopb.Order_Line{{Sku: strings.Repeat("x", 200)}, {}},
	}
	for _, sent := range []echopb.Payload{toProto(newMessage(200)), echopb.NewRecord(), echopb.NewOrder(), unusual} {
		empty := func() echopb.Payload { return sent.ProtoReflect().New().Interface().(echopb.Payload) }
		got := empty()
		if err := proto.Unmarshal(echopb.Marshal(sent), got); err != nil || !proto.Equal(got, sent) {
			t.Errorf("encoded as %v, %v, want %v", got, err, sent)
		}
		encoded, err := proto.Marshal(sent)
		if err != nil {
			t.Fatal(err)
		}
		got = empty()
		if err := got.ParseWire(encoded); err != nil || !proto.Equal(got, sent) {
			t.Errorf("decoded as %v, %v, want %v", got, err, sent)
		}
		if empty().ParseWire(encoded[:len(encoded)-1]) == nil {
			t.Errorf("a truncated %T was accepted", sent)
		}
	}
}

func TestMethodChecksEchoes(t *testing.T) {
	losesFields := func(_ context.Context, in echopb.Payload) (echopb.Payload, error) {
		return &echopb.Record{N: in.GetN()}, nil
	}
	if _, err := recordMethod.client(t.Context(), closers{}, losesFields); err == nil {
		t.Error("an incomplete echo was accepted")
	}
	stale := func(context.Context, echopb.Payload) (echopb.Payload, error) { return &echopb.Record{N: -1}, nil }
	if payloadCalls(echopb.NewRecord(), stale)(t.Context()) == nil {
		t.Error("the echo of another call was accepted")
	}
}
