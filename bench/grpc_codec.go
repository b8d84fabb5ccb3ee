package main

import (
	"google.golang.org/grpc/encoding"
	"google.golang.org/grpc/encoding/proto"
	"google.golang.org/grpc/mem"

	"github.com/mpreg/mpreg/bench/echopb"
)

// messageCodec encodes an echopb.Payload without reflection.
type messageCodec struct{}

// Name implements encoding.CodecV2.
func (messageCodec) Name() string { return "proto" }

// Marshal implements encoding.CodecV2.
func (messageCodec) Marshal(v any) (mem.BufferSlice, error) {
	m, ok := v.(echopb.Payload)
	if !ok {
		return encoding.GetCodecV2(proto.Name).Marshal(v)
	}
	return mem.BufferSlice{mem.SliceBuffer(echopb.Marshal(m))}, nil
}

// Unmarshal implements encoding.CodecV2.
func (messageCodec) Unmarshal(data mem.BufferSlice, v any) error {
	m, ok := v.(echopb.Payload)
	if !ok {
		return encoding.GetCodecV2(proto.Name).Unmarshal(data, v)
	}
	buffer := data.MaterializeToBuffer(mem.DefaultBufferPool())
	defer buffer.Free()
	return m.ParseWire(buffer.ReadOnlyData())
}
