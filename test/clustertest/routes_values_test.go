package clustertest_test

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"iter"
	"math"
	"strconv"
	"strings"
	"time"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/codec"
)

// routeValuePrograms covers the encoding of arguments and results.
func routeValuePrograms() []routeProgram {
	echo := func(v any) any { return v }
	useCBOR := mpreg.UseCodec(codec.CBOR{})
	return []routeProgram{
		{
			name:     "mixed list",
			function: echo,
			caller:   routeCall([]any{1, 1.0, uint64(math.MaxUint64), nil, []int{}, "é", time.Unix(1, 1).UTC()}),
			want: `[]interface {}{1, 1, 0xffffffffffffffff, interface {}(nil), []interface {}{}, ` +
				`"é", "1970-01-01T00:00:01.000000001Z"}`,
		},
		{
			name:     "many floats",
			function: func(floats []float64) any { return floats[:2] },
			caller:   routeCall(make([]float64, 5000)),
			want:     "[]interface {}{0, 0}",
		},
		{
			name:     "NaN in JSON",
			function: math.NaN,
			caller:   routeCall(),
			want:     "internal/yes",
		},
		{
			name:     "NaN in CBOR",
			function: math.NaN,
			caller:   routeCall().with(useCBOR),
			want:     "NaN",
		},
		{
			name:     "bytes",
			function: echo,
			caller:   routeCall([]byte{1}).with(useCBOR),
			want:     "[]byte{0x1}",
		},
		{
			name:     "keyword arguments",
			function: func(kwargs mpreg.Kwargs) any { return kwargs },
			caller:   routeCall(mpreg.Kwargs{"a": 1}),
			want:     `map[string]interface {}{"a":1}`,
		},
		{
			name:     "no result",
			function: func() {},
			caller:   routeCall(),
			want:     "<nil>",
		},
		{
			name:     "wrong argument type",
			function: func(int) {},
			caller:   routeCall("text"),
			want:     "invalid_argument/no",
		},
		{
			name:     "raw JSON",
			function: func(raw json.RawMessage) string { return string(raw) },
			caller:   routeCall(json.RawMessage(`{"b": 1.0,"a":"<"}`)),
			want:     strconv.Quote(`{"b":1.0,"a":"<"}`),
		},
	}
}

// routeSizePrograms covers data that exceeds MaxMessageBytes.
func routeSizePrograms() []routeProgram {
	oversized := strings.Repeat("x", 2*routeMessageLimit)
	return []routeProgram{
		{
			name:     "large argument",
			want:     "resource_exhausted/no",
			function: func(text string) int { return len(text) },
			caller:   routeCall(oversized),
		},
		{
			name:     "large result",
			want:     "resource_exhausted/yes",
			function: func() string { return oversized },
			caller: func(ctx context.Context, c *mpreg.Client) string {
				text, err := mpreg.Call[string](ctx, c, "f")
				return routeResult(len(text), err)
			},
		},
		{
			name:     "large item",
			want:     "0 received, resource_exhausted/yes",
			function: func() iter.Seq2[string, error] { return routeItems(1, oversized, nil) },
			caller:   routeStream(nil),
		},
		{
			name:     "collected stream",
			function: func() iter.Seq2[string, error] { return routeItems(30, oversized[:100_000], nil) },
			caller: func(ctx context.Context, c *mpreg.Client) string {
				items, err := mpreg.Call[[]string](ctx, c, "f")
				return routeResult(len(items), err)
			},
			want: "resource_exhausted/yes",
		},
		{
			name: "large intermediate result",
			function: func(input string) string {
				if input == "" {
					return oversized
				}
				return "small"
			},
			caller: func(ctx context.Context, c *mpreg.Client) string {
				request := mpreg.NewRequest()
				intermediate := request.Add("f", "")
				request.Add("f", intermediate)
				_, err := c.Do(ctx, request)
				return routeStatus(err)
			},
			want: "ok",
		},
		{
			name:     "upload",
			function: func(r io.Reader) (int64, error) { return io.Copy(io.Discard, r) },
			caller:   routeCall(mpreg.Input(strings.NewReader(oversized))),
			want:     strconv.Itoa(len(oversized)),
		},
	}
}

// routeAliasingPrograms modifies memory on one side of a call, and looks for the change on the other side.
func routeAliasingPrograms() []routeProgram {
	useCBOR := mpreg.UseCodec(codec.CBOR{})
	keptBytes := make(chan []byte, 1)
	keptValue := make(chan mpreg.Value, 1)
	original := []byte("abc")
	return []routeProgram{
		{
			name: "modified argument",
			function: func(received []byte) {
				received[0] = 'X'
				keptBytes <- received
			},
			caller: func(ctx context.Context, c *mpreg.Client) string {
				sent := bytes.Repeat([]byte("a"), 100_000)
				_, err := c.With(useCBOR).Call(ctx, "f", sent)
				if err != nil {
					return routeStatus(err)
				}
				sent[1] = 'Y'
				received := <-keptBytes
				return fmt.Sprintf("caller has %s, function has %s", sent[:2], received[:2])
			},
			want: "caller has aY, function has Xa",
		},
		{
			name:     "modified result",
			function: func() []byte { return original },
			caller: func(ctx context.Context, c *mpreg.Client) string {
				result, err := mpreg.Call[[]byte](ctx, c.With(useCBOR), "f")
				if err != nil {
					return routeStatus(err)
				}
				result[0] = 'X'
				return string(original)
			},
			want: "abc",
		},
		{
			name:     "modified Value argument",
			function: func(received mpreg.Value) { keptValue <- received },
			caller: func(ctx context.Context, c *mpreg.Client) string {
				sent, err := codec.Encode(codec.JSON{}, "abc")
				if err != nil {
					return routeStatus(err)
				}
				_, err = c.Call(ctx, "f", sent)
				if err != nil {
					return routeStatus(err)
				}
				sent.Bytes()[1] = 'X'
				received := <-keptValue
				return received.String()
			},
		},
		{
			name: "reused item buffer",
			function: func() iter.Seq2[[]byte, error] {
				return func(yield func([]byte, error) bool) {
					buffer := []byte{0}
					for range 3 {
						buffer[0]++
						if !yield(buffer, nil) {
							return
						}
					}
				}
			},
			caller: func(ctx context.Context, c *mpreg.Client) string {
				var items [][]byte
				for item, err := range mpreg.Stream[[]byte](ctx, c.With(useCBOR), "f") {
					if err != nil {
						return routeStatus(err)
					}
					items = append(items, item)
				}
				return fmt.Sprint(items)
			},
			want: "[[1] [2] [3]]",
		},
	}
}
