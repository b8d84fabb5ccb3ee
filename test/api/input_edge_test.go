package mpreg_test

import (
	"bytes"
	"context"
	"errors"
	"io"
	"iter"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/codec"
	"github.com/mpreg/mpreg/internal/testkit"
	"github.com/mpreg/mpreg/internal/testkit/nodetest"
	"github.com/mpreg/mpreg/mpregtest"
)

func TestInputInEveryCodec(t *testing.T) {
	for _, c := range []codec.Codec{codec.JSON{}, codec.CBOR{}, gobs{}} {
		t.Run(c.Name(), func(t *testing.T) {
			s := nodetest.Serve(t, mpreg.Config{}, mpreg.WithCodec(c))
			s.MustRegister("sum", sumInput)
			s.MustRegister("size", func(body io.Reader) (int64, error) { return io.Copy(io.Discard, body) })
			client := nodetest.Connect(t, s.URL(), mpreg.WithCodec(c))
			for _, row := range []struct {
				fn  string
				arg any
			}{
				{"sum", count(3)},
				{"sum", []int{1, 2}},
				{"size", mpreg.Input(strings.NewReader("abc"))},
				{"size", []byte("abc")},
				{"size", [][]byte{[]byte("a"), []byte("bc")}},
			} {
				if got, err := mpreg.Call[int](t.Context(), client, row.fn, row.arg); got != 3 || err != nil {
					t.Errorf("%s of %T: got %d, %v", row.fn, row.arg, got, err)
				}
			}
		})
	}
}

func TestTextIsNotBytes(t *testing.T) {
	type line string
	onInputPaths(t, func(t *testing.T, register func(any), c *mpreg.Client) {
		register(readText)
		for _, arg := range []any{slices.Values([]string{"abcd"}), slices.Values([]line{"abcd"}), "not base64"} {
			_, err := c.Call(t.Context(), "f", arg)
			wantErrorText(t, err, "io.Reader: want bytes, not text")
		}
		encoded := codec.Raw(codec.JSON{}, []byte(`"aGk="`))
		for _, arg := range []any{encoded, slices.Values([]mpreg.Value{encoded})} {
			if got, err := mpreg.Call[string](t.Context(), c, "f", arg); got != "hi" || err != nil {
				t.Errorf("base64 in JSON: got %q, %v", got, err)
			}
		}
	})
}

func TestErrorOfUnsentNestedCall(t *testing.T) {
	onInputPaths(t, func(t *testing.T, register func(any), c *mpreg.Client) {
		register(func(ctx context.Context, body io.Reader) error {
			_, err := mpreg.FromContext(ctx).Call(ctx, "g", body)
			return err
		})
		_, err := c.Call(t.Context(), "f", nil)
		wantErrorText(t, err, `calling "g": cannot encode args[0]`)
	})
}

func TestErrorOfUndecodableNestedResult(t *testing.T) {
	onInputPaths(t, func(t *testing.T, register func(any), c *mpreg.Client) {
		register(func(ctx context.Context) (int, error) {
			return mpreg.Call[int](ctx, mpreg.FromContext(ctx), "echo", "text")
		})
		_, err := c.Call(t.Context(), "f")
		wantErrorText(t, err, "cannot decode result into int")
	})
}

func TestInputAmongOtherParameters(t *testing.T) {
	onInputPaths(t, func(t *testing.T, register func(any), c *mpreg.Client) {
		register(func(in iter.Seq2[int, error], more ...mpreg.Value) (int, error) {
			sum, err := sumInput(in)
			return sum + len(more), err
		})
		if got, err := mpreg.Call[int](t.Context(), c, "f", count(3), "a", "b"); got != 5 || err != nil {
			t.Errorf("got %d, %v; want 5", got, err)
		}
		for _, args := range [][]any{{}, {nil, count(3)}, {mpreg.Kwargs{"in": count(3)}}} {
			_, err := c.Call(t.Context(), "f", args...)
			testkit.WantError(t, "upload", err, mpreg.InvalidArgument, mpreg.ExecutedNo)
		}
	})
}

func TestInputRangedTwice(t *testing.T) {
	onInputPaths(t, func(t *testing.T, register func(any), c *mpreg.Client) {
		register(func(in iter.Seq2[int, error]) int {
			first, _ := sumInput(in)
			second, _ := sumInput(in)
			return first + second
		})
		_, err := c.Call(t.Context(), "f", count(3))
		testkit.WantError(t, "upload", err, mpreg.Internal, mpreg.ExecutedYes)
	})
}

// TestInputOutlivesItsCall has a function that returns while its goroutine waits for an item.
func TestInputOutlivesItsCall(t *testing.T) {
	onInputPaths(t, func(t *testing.T, register func(any), c *mpreg.Client) {
		read, finish := make(chan error, 1), make(chan struct{})
		register(func(body io.Reader) {
			go func() {
				_, err := io.ReadAll(body)
				read <- err
			}()
			<-finish
		})
		r, w := io.Pipe()
		defer w.Close()
		call := testkit.Later(func() (mpreg.Value, error) { return c.Call(t.Context(), "f", mpreg.Input(r)) })
		_, _ = w.Write([]byte("first"))
		synctest.Wait()
		close(finish)
		if err, seen := (<-call).Err, <-read; err != nil || seen == nil {
			t.Errorf("the caller got %v and the goroutine %v", err, seen)
		}
	})
}

// TestInputFailurePropagates checks that a function that passes its input on does not complete it.
func TestInputFailurePropagates(t *testing.T) {
	broken := errors.New("disk failed")
	onInputPaths(t, func(t *testing.T, register func(any), c *mpreg.Client) {
		began, ended := make(chan struct{}), make(chan error, 1)
		register(func(ctx context.Context, body io.Reader, outer bool) error {
			if outer {
				_, err := mpreg.FromContext(ctx).Call(ctx, "f", mpreg.Input(body), false)
				return err
			}
			close(began)
			_, err := io.ReadAll(body)
			ended <- err
			return nil
		})
		_, err := c.Call(t.Context(), "f", func(yield func([]byte, error) bool) {
			<-began
			yield(nil, broken)
		}, true)
		if seen := <-ended; !errors.Is(err, broken) || seen == nil || strings.Count(seen.Error(), "input stream") != 1 {
			t.Errorf("the caller got %v and the inner function %v", err, seen)
		}
	})
}

var errInputRegistered = errors.New("registered failure of a producer")

func TestInputWrapsRegisteredError(t *testing.T) {
	mpreg.RegisterError(2731, errInputRegistered)
	onInputPaths(t, func(t *testing.T, register func(any), c *mpreg.Client) {
		register(sumInput)
		_, err := c.Call(t.Context(), "f", func(yield func(int, error) bool) { yield(0, errInputRegistered) })
		if !errors.Is(err, errInputRegistered) || !errors.Is(err, mpreg.Canceled) {
			t.Errorf("got %v, want %v and canceled", err, errInputRegistered)
		}
	})
}

// TestManyLargeInputs shares each connection between more large items than it can have in transit.
func TestManyLargeInputs(t *testing.T) {
	const streams, size = 80, 100 << 10
	synctest.Test(t, func(t *testing.T) {
		cluster := mpregtest.NewCluster(t, 2, mpregtest.Config(func(_ int, cfg *mpreg.Config) { cfg.MaxMessageBytes = 2 * size }))
		cluster.Node(0).Server().MustRegister("f", func(want byte, body io.Reader) (int, error) {
			data, err := io.ReadAll(body)
			return bytes.Count(data, []byte{want}), err
		})
		cluster.WaitConverged()
		c := cluster.Node(1).Client()
		var calls sync.WaitGroup
		for i := range byte(streams) {
			calls.Go(func() {
				chunks := slices.Chunk(bytes.Repeat([]byte{i}, 2*size), size)
				if got, err := mpreg.Call[int](t.Context(), c, "f", i, chunks); got != 2*size || err != nil {
					t.Errorf("stream %d: got %d, %v", i, got, err)
				}
			})
		}
		calls.Wait()
	})
}

// TestInputItemAboveRelayedLimit has an item that only the second connection cannot carry.
func TestInputItemAboveRelayedLimit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cluster := mpregtest.NewCluster(t, 2, mpregtest.Config(func(i int, cfg *mpreg.Config) { cfg.MaxMessageBytes = 100 << 10 << i }))
		ended := make(chan error, 1)
		cluster.Node(0).Server().MustRegister("f", func(body io.Reader) {
			_, err := io.ReadAll(body)
			ended <- err
		})
		cluster.WaitConverged()
		_, err := cluster.Node(1).Client().Call(t.Context(), "f", slices.Values([][]byte{{1}, make([]byte, 150<<10)}))
		testkit.WantError(t, "upload", err, mpreg.ResourceExhausted, mpreg.ExecutedYes)
		if <-ended == nil {
			t.Error("the function saw a clean end")
		}
	})
}
