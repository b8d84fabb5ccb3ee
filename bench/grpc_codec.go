package main

import (
	"bytes"
	"fmt"

	"google.golang.org/grpc/mem"
	"google.golang.org/protobuf/encoding/protowire"

	"github.com/mpreg/mpreg/bench/echopb"
)

// messageCodec encodes an echopb.Message without reflection, as the code that vtprotobuf generates does.
type messageCodec struct{}

// The tags of the fields. Each takes one byte.
const (
	nameTag   = 1<<3 | byte(protowire.BytesType)
	numberTag = 2<<3 | byte(protowire.VarintType)
	dataTag   = 3<<3 | byte(protowire.BytesType)
)

// Name implements encoding.CodecV2.
func (messageCodec) Name() string { return "proto" }

// Marshal implements encoding.CodecV2.
func (messageCodec) Marshal(v any) (mem.BufferSlice, error) {
	m, ok := v.(*echopb.Message)
	if !ok {
		return nil, fmt.Errorf("cannot encode %T", v)
	}
	n := uint64(m.N)
	b := make([]byte, 0, 3+protowire.SizeBytes(len(m.Name))+protowire.SizeVarint(n)+protowire.SizeBytes(len(m.Data)))
	b = protowire.AppendString(append(b, nameTag), m.Name)
	b = protowire.AppendVarint(append(b, numberTag), n)
	b = protowire.AppendBytes(append(b, dataTag), m.Data)
	return mem.BufferSlice{mem.SliceBuffer(b)}, nil
}

// Unmarshal implements encoding.CodecV2.
func (messageCodec) Unmarshal(data mem.BufferSlice, v any) error {
	m, ok := v.(*echopb.Message)
	if !ok {
		return fmt.Errorf("cannot decode into %T", v)
	}
	buffer := data.MaterializeToBuffer(mem.DefaultBufferPool())
	defer buffer.Free()
	for b := buffer.ReadOnlyData(); len(b) > 0; {
		var size int
		switch b[0] {
		case nameTag:
			m.Name, size = protowire.ConsumeString(b[1:])
		case numberTag:
			var n uint64
			n, size = protowire.ConsumeVarint(b[1:])
			m.N = int64(n)
		case dataTag:
			m.Data, size = protowire.ConsumeBytes(b[1:])
			m.Data = bytes.Clone(m.Data)
		default:
			return fmt.Errorf("unknown tag %#x", b[0])
		}
		if size < 0 {
			return protowire.ParseError(size)
		}
		b = b[1+size:]
	}
	return nil
}
