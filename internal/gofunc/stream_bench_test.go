package gofunc_test

import (
	"bytes"
	"context"
	"io"
	"iter"
	"testing"

	"github.com/mpreg/mpreg/codec"
	"github.com/mpreg/mpreg/internal/gofunc"
	"github.com/mpreg/mpreg/internal/wire"
)

type reading struct {
	N    int32  `json:"n"`
	Name string `json:"name"`
	Data []byte `json:"data"`
}

var sample = reading{N: 1234, Name: "sensor-17", Data: bytes.Repeat([]byte{7}, 16)}

func repeat[T any](item T, n int) iter.Seq2[T, error] {
	return func(yield func(T, error) bool) {
		for range n {
			if !yield(item, nil) {
				return
			}
		}
	}
}

// repeatedSource is the source of n equal items.
type repeatedSource struct {
	item codec.Value
	n    int
}

func (s *repeatedSource) Next(context.Context) (codec.Value, error) {
	if s.n == 0 {
		return codec.Value{}, io.EOF
	}
	s.n--
	return s.item, nil
}

// discarder is a caller that drops the items of a stream.
type discarder struct{ codec codec.Codec }

func (discarder) Started()                                {}
func (discarder) BeginCopy(int64) error                   { return nil }
func (discarder) EndCopy(int64)                           {}
func (discarder) Returned(int64) error                    { return nil }
func (d discarder) Encode(x any) (codec.Value, error)     { return codec.Encode(d.codec, x) }
func (discarder) Opened()                                 {}
func (discarder) TakesItems() bool                        { return true }
func (discarder) FromExact() bool                         { return false }
func (discarder) TakesPatch() bool                        { return false }
func (discarder) Emit(context.Context, codec.Value) error { return nil }
func (d discarder) ListOf() (codec.Codec, int64)          { return d.codec, 0 }

// BenchmarkItem measures what one item costs outside the transport.
func BenchmarkItem(b *testing.B) {
	b.Run("struct", func(b *testing.B) { benchmarkItem(b, sample) })
	b.Run("string", func(b *testing.B) { benchmarkItem(b, "token") })
}

func benchmarkItem[T any](b *testing.B, item T) {
	for _, c := range []codec.Codec{codec.JSON{}, codec.CBOR{}} {
		call := func(b *testing.B, fn any, args ...codec.Value) {
			b.ReportAllocs()
			f, err := gofunc.New(fn, nil)
			if err == nil {
				_, err = f.Call(b.Context(), args, nil, discarder{c})
			}
			if err != nil {
				b.Fatal(err)
			}
		}
		b.Run("result/"+c.Name(), func(b *testing.B) {
			call(b, func() iter.Seq2[T, error] { return repeat(item, b.N) })
		})
		b.Run("input/"+c.Name(), func(b *testing.B) {
			encoded, _ := codec.Encode(c, item)
			input := wire.NewInput(&repeatedSource{encoded, b.N})
			call(b, func(in iter.Seq2[T, error]) {
				for range in {
				}
			}, input.Value())
		})
		b.Run("push/"+c.Name(), func(b *testing.B) {
			b.ReportAllocs()
			p := gofunc.NewProducer(b.Context(), repeat(item, b.N), c, 0)
			if err := p.Push(b.Context(), func(codec.Value) error { return nil }); err != nil {
				b.Fatal(err)
			}
		})
	}
}
