package mpreg_test

import (
	"context"
	"encoding/json"
	"errors"
	"iter"
	"math"
	"math/big"
	"net/netip"
	"reflect"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/codec"
	"github.com/mpreg/mpreg/internal/testkit"
	"github.com/mpreg/mpreg/internal/testkit/nodetest"
	"github.com/mpreg/mpreg/mpregtest"
)

func TestDefForms(t *testing.T) {
	const (
		sum   mpreg.Def[func(context.Context, int, ...int) (int, error)]  = "sum"
		count mpreg.Def[func(context.Context, int) iter.Seq2[int, error]] = "count"
		fail  mpreg.Def[func(context.Context) error]                      = "fail"
		echo  mpreg.Def[func(context.Context, string) (string, error)]    = "echo"
	)
	s := nodetest.Serve(t, mpreg.Config{})
	c, ctx := nodetest.Connect(t, s.URL()), t.Context()
	testkit.Must(t, errors.Join(
		sum.Register(s, func(_ context.Context, n int, more ...int) (int, error) { return reduce(n, more), nil }, []string{"a"}, mpreg.Doc("Adds.")),
		count.Register(&s.Registry, func(_ context.Context, n int) iter.Seq2[int, error] {
			return func(yield func(int, error) bool) { _ = yield(n, nil) && yield(n+1, nil) }
		}, nil),
		fail.Register(s, func(context.Context) error { return errors.New("boom") }, nil),
	))
	testkit.Must(t, errors.Join(sum.Check(ctx, c), count.Check(ctx, c), fail.Check(ctx, c), echo.Check(ctx, c)))
	if d := s.Describe("sum")[0]; d.Doc != "Adds." || len(d.Locs) != 1 {
		t.Errorf("description: %+v", d)
	}
	if got, err := sum.Bind(c, mpreg.At("a"))(ctx, 1, 2, 3); got != 6 || err != nil {
		t.Errorf("sum: %v, %v", got, err)
	}
	if _, err := sum.Bind(c, mpreg.At("b"))(ctx, 1); !errors.Is(err, mpreg.Unavailable) {
		t.Errorf("sum at another loc: %v", err)
	}
	total := 0
	for n, err := range count.Bind(c)(ctx, 20) {
		testkit.Must(t, err)
		total += n
	}
	if total != 41 {
		t.Errorf("the items total %d, want 41", total)
	}
	if err := fail.Bind(c)(ctx); !errors.Is(err, mpreg.Failed) {
		t.Errorf("fail: %v", err)
	}
}

func TestDefInvalid(t *testing.T) {
	const noContext mpreg.Def[func(int) int] = "f"
	const channel mpreg.Def[func(context.Context, chan int) error] = "f"
	s := nodetest.Serve(t, mpreg.Config{})
	var panicked error
	func() {
		defer func() { panicked, _ = recover().(error) }()
		noContext.Bind(s.Client())
	}()
	for want, err := range map[string]error{
		`registering "f": want a func(context.Context`: noContext.Register(s, func(n int) int { return n }, nil),
		`checking "f": want a func(context.Context`:    noContext.Check(t.Context(), s.Client()),
		`binding "f": want a func(context.Context`:     panicked,
		"function is nil":                          channel.Register(s, nil, nil),
		"args[0]: type chan int cannot be encoded": channel.Check(t.Context(), s.Client()),
	} {
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
}

// codecSpy records the codecs of the last call's argument and result.
type codecSpy struct{ last atomic.Value }

func (s *codecSpy) intercept(next mpreg.Invoker) mpreg.Invoker {
	return func(ctx context.Context, inv *mpreg.Invocation) (mpreg.Value, error) {
		v, err := next(ctx, inv)
		s.last.Store(inv.Args[0].Codec().Name() + " " + v.Codec().Name())
		return v, err
	}
}

// sameValue checks that x makes a round trip through a definition in the wanted codec, and returns
// as it does in JSON.
func sameValue[T any](want string, x T) func(*testing.T, *mpreg.Server, *codecSpy, *mpreg.Client, *mpreg.Client) {
	return func(t *testing.T, s *mpreg.Server, spy *codecSpy, c, inJSON *mpreg.Client) {
		t.Helper()
		const same = "same"
		def := mpreg.Def[func(context.Context, T) (T, error)](same)
		testkit.Must(t, s.Replace(same, func(x T) T { return x }))
		got, err := def.Bind(c)(t.Context(), x)
		if used := spy.last.Load(); used != want+" "+want {
			t.Errorf("%T: used %s, want %s", x, used, want)
		}
		expected, jsonErr := def.Bind(inJSON)(t.Context(), x)
		if used := spy.last.Load(); used != "json json" {
			t.Errorf("%T: a client that chose JSON used %s", x, used)
		}
		if err != nil || jsonErr != nil || !reflect.DeepEqual(got, expected) {
			t.Errorf("%T: got %#v, %v, but in JSON %#v, %v", x, got, err, expected, jsonErr)
		}
	}
}

type (
	defTree struct {
		Name     string `json:"name,omitempty"`
		Children []*defTree
		cache    any
		Skipped  any `json:"-"`
	}
	defEmbedded struct {
		*defExported
		Zero struct{ N int } `json:",omitzero"`
	}
	defExported = struct{ N int }
	defShouted  string
	defMessage  struct{ Cents int64 }
)

func (s defShouted) MarshalJSON() ([]byte, error) { return json.Marshal(strings.ToUpper(string(s))) }

func (*defMessage) ProtoMessage() {}

func TestDefCodec(t *testing.T) {
	spy := new(codecSpy)
	s := nodetest.Serve(t, mpreg.Config{}, mpreg.WithInterceptors(spy.intercept))
	inJSON := nodetest.Connect(t, s.URL(), mpreg.WithCodec(codec.JSON{}))
	plain := func(next mpreg.Invoker) mpreg.Invoker { return next }
	for _, c := range []*mpreg.Client{nodetest.Connect(t, s.URL()), nodetest.Connect(t, s.URL(), mpreg.WithInterceptors(plain)), s.Client()} {
		for _, test := range []func(*testing.T, *mpreg.Server, *codecSpy, *mpreg.Client, *mpreg.Client){
			sameValue("cbor", []int64{math.MinInt64, math.MaxInt64}),
			sameValue("cbor", uint64(math.MaxUint64)),
			sameValue("cbor", []float64{0.1, 1, 1e300, math.SmallestNonzeroFloat64}),
			sameValue("cbor", [2]float32{0.1, math.MaxFloat32}),
			sameValue("cbor", [][]byte{nil, {}, {0, 255}}),
			sameValue("cbor", map[int8][]string{-1: nil, 0: {}, 1: {"<é\u2028>"}}),
			sameValue("cbor", 90*time.Second),
			sameValue("cbor", &defTree{Children: []*defTree{nil, {Name: "leaf", cache: 1, Skipped: 2}}}),
			sameValue("cbor", defEmbedded{}),

			sameValue[any]("json", []byte{1}),
			sameValue("json", struct{ X []any }{[]any{1.0, []byte{1}}}),
			sameValue("json", map[string]defShouted{"k": "v"}),
			sameValue("json", netip.MustParseAddr("::1")),
			sameValue("json", map[netip.Addr]int{netip.MustParseAddr("::1"): 1}),
			sameValue("json", json.RawMessage(`{"b":1.50,"a":2}`)),
			sameValue("json", []json.Number{"1.50"}),
			sameValue("json", big.NewInt(1)),
			sameValue("json", struct{ At *time.Time }{new(time.Time)}),
			sameValue("json", [2]byte{1, 2}),
			sameValue("json", &defMessage{1999}),
			sameValue("json", struct {
				N int `json:",string"`
			}{1}),
			sameValue("json", struct {
				N int
				M int `json:"-" cbor:"m"`
			}{1, 2}),
		} {
			test(t, s, spy, c, inJSON)
		}
	}
}

// The codec of a definition reaches another node, applies to nested calls, and leaves the client alone.
func TestDefCodecScope(t *testing.T) {
	const size mpreg.Def[func(context.Context, []byte) (int, error)] = "size"
	for want, nodeCodec := range map[string]codec.Codec{"cbor cbor": nil, "json json": codec.JSON{}} {
		spy := new(codecSpy)
		cluster := mpregtest.NewCluster(t, 2, mpregtest.ServerOptions(func(i int) []mpreg.ServerOption {
			return []mpreg.ServerOption{[]mpreg.ServerOption{mpreg.WithCodec(nodeCodec), mpreg.WithInterceptors(spy.intercept)}[i]}
		}), mpregtest.Setup(func(i int, s *mpreg.Server) error {
			if i == 0 {
				return s.Register("outer", func(ctx context.Context) (int, error) { return size.Bind(mpreg.FromContext(ctx))(ctx, []byte{1}) })
			}
			return s.Register("size", func(data []byte) int { return len(data) })
		}))
		c := cluster.ClientOf([]int{0})
		if n, err := mpreg.Call[int](t.Context(), c, "outer"); n != 1 || err != nil || spy.last.Load() != want {
			t.Errorf("nested: %v, %v in %s, want %s", n, err, spy.last.Load(), want)
		}
		if n, err := size.Bind(c)(t.Context(), []byte{1, 2}); n != 2 || err != nil || spy.last.Load() != "cbor cbor" {
			t.Errorf("relayed: %v, %v in %s", n, err, spy.last.Load())
		}
		if n, err := mpreg.Call[int](t.Context(), c, "size", []byte{1}); n != 1 || err != nil || spy.last.Load() != "json json" {
			t.Errorf("by name: %v, %v in %s", n, err, spy.last.Load())
		}
	}
}

// checkProblems returns "node field" for each difference that Check found, and "node code" for other errors.
func checkProblems(t *testing.T, err error) string {
	t.Helper()
	if err == nil {
		return ""
	}
	list := []error{err}
	if joined, ok := err.(interface{ Unwrap() []error }); ok {
		list = joined.Unwrap()
	}
	var found []string
	for _, err := range list {
		e := nodetest.AsError(t, err)
		what, ok := e.Details["field"].(string)
		if !ok {
			what = e.Code.String()
		}
		if !strings.Contains(e.Error(), e.Node) || !strings.Contains(e.Error(), what) {
			t.Errorf("%q does not name node %q and %s", e, e.Node, what)
		}
		found = append(found, strings.TrimSpace(e.Node+" "+what))
	}
	return strings.Join(found, ", ")
}

// Each node is examined by itself, even if all have the same signature text and whichever is the entry.
func TestDefCheckCluster(t *testing.T) {
	type order struct{ Cents int64 }
	const get mpreg.Def[func(context.Context, int) (order, error)] = "get"
	synctest.Test(t, func(t *testing.T) {
		cluster := mpregtest.NewCluster(t, 4, mpregtest.Config(func(i int, cfg *mpreg.Config) {
			cfg.Name = string(rune('a' + i))
			cfg.Resources = []string{"host=" + cfg.Name}
		}), mpregtest.Setup(func(i int, s *mpreg.Server) error {
			good := func(int) order { t.Error("the function ran"); return order{} }
			type order struct{ Cents float64 }
			bad := func(int) order { t.Error("the function ran"); return order{} }
			switch i {
			case 0:
				return s.Register("get", good, "eu")
			case 1:
				return s.Register("get", bad, "eu")
			case 2:
				return errors.Join(s.Register("get", good, "us"), s.Register("get", bad, "asia"))
			}
			return nil
		}))
		for i, node := range cluster.Nodes() {
			for _, c := range []*mpreg.Client{cluster.ClientOf([]int{i}), node.Server().Client()} {
				for _, test := range []struct {
					opt  mpreg.CallOption
					want string
				}{
					{nil, "b result.Cents, c result.Cents"},
					{mpreg.At("eu"), "b result.Cents"},
					{mpreg.At("us"), ""},
					{mpreg.At("eu", "host=a"), ""},
					{mpreg.OnNode("a"), ""},
					{mpreg.OnNode("d"), "unavailable"},
					{mpreg.At("mars"), "unavailable"},
				} {
					if got := checkProblems(t, get.Check(t.Context(), c.With(test.opt))); got != test.want {
						t.Errorf("through node %d: got %q, want %q", i, got, test.want)
					}
				}
			}
		}

		c := cluster.ClientOf([]int{0}, mpreg.At("eu"), mpreg.Timeout(time.Second))
		cluster.Node(1).Freeze()
		if got := checkProblems(t, get.Check(t.Context(), c)); got != "b deadline_exceeded" {
			t.Errorf("with a frozen node: %q", got)
		}
		cluster.Node(1).Thaw()
		testkit.Must(t, cluster.Node(1).Stop())
		cluster.WaitConverged()
		testkit.Must(t, get.Check(t.Context(), c))
	})
}

func TestCheckReportsReplicasOnce(t *testing.T) {
	c := mpregtest.NewCluster(t, 3, mpregtest.Setup(func(_ int, s *mpreg.Server) error { return s.Register("f", func(string) {}) }))
	err := mpreg.Def[func(context.Context, int) error]("f").Check(t.Context(), c.Client())
	e := nodetest.AsError(t, err)
	if nodes, _ := e.Details["nodes"].([]string); len(nodes) != 3 || e.Node != nodes[0] || err.Error() != e.Error() {
		t.Errorf("got %v with the details %v", err, e.Details)
	}
}
