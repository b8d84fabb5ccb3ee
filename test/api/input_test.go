package mpreg_test

import (
	"bytes"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"iter"
	"math/rand/v2"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/iotest"
	"testing/synctest"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/internal/testkit"
	"github.com/mpreg/mpreg/mpregtest"
)

// onInputPaths runs test with fn registered as "f" on one node, once for each way to reach that node.
func onInputPaths(t *testing.T, test func(t *testing.T, register func(fn any), c *mpreg.Client)) {
	t.Helper()
	for name, client := range map[string]func(*mpregtest.Cluster) *mpreg.Client{
		"in process":          func(c *mpregtest.Cluster) *mpreg.Client { return c.Node(0).Server().Client() },
		"direct":              func(c *mpregtest.Cluster) *mpreg.Client { return c.Node(0).Client() },
		"relayed":             func(c *mpregtest.Cluster) *mpreg.Client { return c.Node(1).Client() },
		"in process, relayed": func(c *mpregtest.Cluster) *mpreg.Client { return c.Node(1).Server().Client() },
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				cluster := mpregtest.NewCluster(t, 2)
				test(t, func(fn any) {
					testkit.Must(t, cluster.Node(0).Server().Register("f", fn))
					cluster.WaitConverged()
				}, client(cluster))
			})
		})
	}
}

func sumInput(in iter.Seq2[int, error]) (sum int, err error) {
	for n, err := range in {
		if err != nil {
			return 0, err
		}
		sum += n
	}
	return sum, nil
}

func TestInputArguments(t *testing.T) {
	onInputPaths(t, func(t *testing.T, register func(any), c *mpreg.Client) {
		register(sumInput)
		for _, row := range []struct {
			arg  any
			want int
		}{
			{count(3000), 3000 * 2999 / 2},
			{count(0), 0},
			{slices.Values([]int{1, 2}), 3},
			{iter.Seq2[int, error](nil), 0},
			{[]int{4, 5}, 9},
			{nil, 0},
		} {
			if got, err := mpreg.Call[int](t.Context(), c, "f", row.arg); err != nil || got != row.want {
				t.Errorf("%T: got %d, %v; want %d", row.arg, got, err, row.want)
			}
		}
		_, err := c.Call(t.Context(), "f", "text")
		testkit.WantError(t, "upload", err, mpreg.InvalidArgument, mpreg.ExecutedNo)
		_, err = c.Call(t.Context(), "f", count(1), count(1))
		testkit.WantError(t, "upload", err, mpreg.InvalidArgument, mpreg.ExecutedNo)
		_, err = c.Call(t.Context(), "echo", count(1))
		testkit.WantError(t, "upload", err, mpreg.InvalidArgument, mpreg.ExecutedNo)
		_, err = c.Call(t.Context(), "f", slices.Values([]any{1, "two"}))
		testkit.WantError(t, "upload", err, mpreg.InvalidArgument, mpreg.ExecutedYes)
		_, err = c.Call(t.Context(), "f", slices.Values([]any{1, func() {}}))
		testkit.WantError(t, "upload", err, mpreg.InvalidArgument, mpreg.ExecutedYes)
		for _, err := range c.CallAll(t.Context(), "f", count(1)) {
			testkit.WantError(t, "upload", err, mpreg.InvalidArgument, mpreg.ExecutedNo)
		}
	})
}

func TestInputReader(t *testing.T) {
	testkit.Large(t)
	data := make([]byte, 5<<20+17)
	_, _ = rand.NewChaCha8([32]byte{}).Read(data)
	onInputPaths(t, func(t *testing.T, register func(any), c *mpreg.Client) {
		register(func(name string, body io.Reader, copied bool) (string, error) {
			h := sha256.New()
			if !copied {
				body = iotest.HalfReader(body)
			}
			_, err := io.Copy(h, body)
			return fmt.Sprintf("%s %x", name, h.Sum(nil)), err
		})
		want := fmt.Sprintf("a %x", sha256.Sum256(data))
		for i, arg := range []any{
			mpreg.Input(bytes.NewReader(data)), mpreg.Input(iotest.DataErrReader(bytes.NewReader(data))),
			data, [][]byte{data[:5], nil, data[5:]}, slices.Chunk(data, 3<<20),
		} {
			if got, err := mpreg.Call[string](t.Context(), c, "f", "a", arg, i%2 == 0); err != nil || got != want {
				t.Errorf("argument %d: got %s, %v; want %s", i, got, err, want)
			}
		}
		if _, err := c.Call(t.Context(), "f", "a", strings.NewReader("x"), true); err == nil || !strings.Contains(err.Error(), "mpreg.Input") {
			t.Errorf("a bare reader: %v", err)
		}
	})
}

// TestInputNeverEndsCleanlyAfterFailure has a function that ignores errors.
func TestInputNeverEndsCleanlyAfterFailure(t *testing.T) {
	broken := fmt.Errorf("disk failed: %w", io.EOF)
	onInputPaths(t, func(t *testing.T, register func(any), c *mpreg.Client) {
		ended := make(chan error, 1)
		register(func(body io.Reader) {
			var err error
			for err == nil {
				_, err = body.Read(make([]byte, 8))
			}
			ended <- err
		})
		for _, row := range []struct {
			name string
			end  func(yield func([]byte, error) bool, cancel func())
			want error
		}{
			{"error", func(yield func([]byte, error) bool, _ func()) { yield(nil, broken) }, broken},
			{"panic", func(func([]byte, error) bool, func()) { panic("bug") }, mpreg.Internal},
			{"silent cancellation", func(_ func([]byte, error) bool, cancel func()) { cancel() }, mpreg.Canceled},
		} {
			ctx, cancel := context.WithCancel(t.Context())
			_, err := c.Call(ctx, "f", func(yield func([]byte, error) bool) {
				yield([]byte("first"), nil)
				row.end(yield, cancel)
			})
			cancel()
			if seen := <-ended; !errors.Is(err, row.want) || errors.Is(seen, io.EOF) {
				t.Errorf("%s: the caller got %v and the function %v", row.name, err, seen)
			}
		}
	})
}

func TestInputFlowControl(t *testing.T) {
	onInputPaths(t, func(t *testing.T, register func(any), c *mpreg.Client) {
		release := make(chan struct{})
		register(func(in iter.Seq2[[]byte, error], read int) {
			if read > 0 {
				for range in {
					if read--; read == 0 {
						break
					}
				}
			}
			<-release
		})
		for _, read := range []int{0, 200} {
			var produced atomic.Int64
			stopped := make(chan struct{})
			go func() {
				_, err := c.Call(t.Context(), "f", func(yield func([]byte) bool) {
					for more := true; more; more = yield(make([]byte, 50_000)) {
						produced.Add(1)
					}
				}, read)
				if err != nil {
					t.Error(err)
				}
				close(stopped)
			}()
			synctest.Wait()
			if n := int(produced.Load()); n < read || n > read*3/2 {
				t.Errorf("the function read %d items, and the caller produced %d", read, n)
			}
			release <- struct{}{}
			<-stopped // the bubble also requires the iterator to return
		}
	})
}

// TestFanOutFeedsInput merges results that are ten times the message limit, and loses their node meanwhile.
func TestFanOutFeedsInput(t *testing.T) {
	t.Run("on the coordinator", func(t *testing.T) { testFanOutFeedsInput(t, 0) })
	t.Run("on another node", func(t *testing.T) { testFanOutFeedsInput(t, 3) })
}

func testFanOutFeedsInput(t *testing.T, merger int) {
	const limit, size, parts = 1 << 20, 100_000, 100
	synctest.Test(t, func(t *testing.T) {
		var cluster *mpregtest.Cluster
		cluster = mpregtest.NewCluster(t, 4,
			mpregtest.Config(func(_ int, cfg *mpreg.Config) { cfg.MaxMessageBytes = limit }),
			mpregtest.Setup(func(i int, s *mpreg.Server) error {
				if i == 1 || i == 2 {
					return s.Register("part", mpreg.Func(func(n int) string { return strings.Repeat(string(rune('0'+n%10)), size) }, mpreg.Idempotent()))
				}
				if i != merger {
					return nil
				}
				return s.Register("merge", func(in iter.Seq2[string, error]) (order string, err error) {
					for part, err := range in {
						if err != nil {
							return "", err
						}
						if order += part[:1]; len(order) == 3 {
							cluster.Node(1).Kill()
						}
					}
					return order, nil
				})
			}))
		r := mpreg.NewRequest()
		list := make([]int, parts)
		for n := range list {
			list[n] = n
		}
		numbers := r.Add("echo", list)
		merged := r.Add("merge", r.Add("part", numbers.Each()))
		response, err := cluster.Node(0).Client().Do(t.Context(), r)
		testkit.Must(t, err)
		if got, err := mpreg.Get[string](response, merged); err != nil || got != strings.Repeat("0123456789", parts/10) {
			t.Fatalf("got %q, %v", got, err)
		}
	})
}
