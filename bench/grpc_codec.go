package main

import (
	"fmt"

	"google.golang.org/grpc/mem"

	"github.com/mpreg/mpreg/bench/echopb"
)

// messageCodec encodes an echopb.Payload without reflection.
type messageCodec struct{}

// Name implements encoding.CodecV2.
func (messageCodec) Name() string { return "proto" }

// Marshal implements encoding.CodecV2.
func (messageCodec) Marshal(v any) (mem.BufferSlice, error) {
	m, err := asPayload(v)
	if err != nil {
		return nil, err
	}
	return mem.BufferSlice{mem.SliceBuffer(echopb.Marshal(m))}, nil
}

// Unmarshal implements encoding.CodecV2.
func (messageCodec) Unmarshal(data mem.BufferSlice, v any) error {
	m, err := asPayload(v)
	if err != nil {
		return err
	}
	buffer := data.MaterializeToBuffer(mem.DefaultBufferPool())
	defer buffer.Free()
	return m.ParseWire(buffer.ReadOnlyData())
}

func asPayload(v any) (echopb.Payload, error) {
	m, ok := v.(echopb.Payload)
	if !ok {
		return nil, fmt.Errorf("%T is not an echopb.Payload", v)
	}
	return m, nil
}
