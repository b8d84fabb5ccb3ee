package exacttest

import (
	"context"
	"errors"
	"log/slog"
	"math/big"
	"math/rand/v2"
	"reflect"
	"testing"
	"testing/synctest"

	"github.com/google/go-cmp/cmp"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/codec"
	"github.com/mpreg/mpreg/internal/testkit"
	"github.com/mpreg/mpreg/mpregtest"
)

var errRandom = errors.New("random failure")

func TestMain(m *testing.M) {
	mpreg.RegisterError(2001, errRandom)
	testkit.Main(m)
}

type editor[A, B, R any] struct{}

func (editor[A, B, R]) Do(_ context.Context, seed uint64, a A, b *B, c any) (result R, list []A, err error) {
	r := rand.New(rand.NewPCG(seed, 1))
	edit(r, reflect.ValueOf(&a).Elem())
	edit(r, reflect.ValueOf(&b).Elem())
	edit(r, reflect.ValueOf(&c).Elem())
	fill(r, reflect.ValueOf(&result).Elem(), 5)
	if r.IntN(4) == 0 {
		err = errRandom
	}
	return result, []A{a}, err
}

// An outcome is all that a caller can see after a call.
type outcome struct {
	A, B, C, Result, List any
	Held                  []any
	Error                 string
}

type testCase struct {
	name           string
	register       func(*mpreg.Server) error
	direct, remote func(ctx context.Context, seed uint64) outcome
}

func newCase[A, B, R any](name string, register func(*mpreg.Server, service[A, B, R], ...string) error, client service[A, B, R]) testCase {
	return testCase{
		name:     name,
		register: func(s *mpreg.Server) error { return register(s, editor[A, B, R]{}) },
		direct:   func(ctx context.Context, seed uint64) outcome { return call[A, B, R](ctx, editor[A, B, R]{}, seed) },
		remote:   func(ctx context.Context, seed uint64) outcome { return call(ctx, client, seed) },
	}
}

func call[A, B, R any](ctx context.Context, s service[A, B, R], seed uint64) (o outcome) {
	r := rand.New(rand.NewPCG(seed, 0))
	var args struct {
		A A
		B *B
		C any
	}
	for _, arg := range parts(reflect.ValueOf(&args).Elem()) {
		fill(r, arg, 6)
	}
	o.Held = references(reflect.ValueOf(args))
	var err error
	o.Result, o.List, err = s.Do(ctx, seed, args.A, args.B, args.C)
	o.A, o.B, o.C = args.A, args.B, args.C
	if _, isJoined := err.(interface{ Unwrap() []error }); errors.Is(err, errRandom) && !isJoined {
		err = errRandom
	}
	if err != nil {
		o.Error = err.Error()
	}
	return o
}

var comparison = cmp.Options{
	cmp.Exporter(func(reflect.Type) bool { return true }),
	cmp.Comparer(func(a, b big.Int) bool { return a.Cmp(&b) == 0 }),
}

// TestExactCallsEqualDirectCalls takes about a second, but runs with -short too, because no other test covers as much of -exact.
func TestExactCallsEqualDirectCalls(t *testing.T) {
	const calls = 45
	for name, provides := range map[string][]bool{"one process": {true}, "replicas": {true, true}, "split": {false, true}} {
		synctest.Test(t, func(t *testing.T) {
			cluster := newCluster(t, provides)
			for seed := range uint64(calls) {
				client := cluster.Node(0).Server().Client().With(mpreg.UseCodec([]codec.Codec{nil, codec.JSON{}, codec.CBOR{}}[seed%3]))
				if name == "replicas" {
					client = client.With(mpreg.OnNode(cluster.Node(int(seed % 2)).Server().Name()))
				}
				ctx := mpreg.NewContext(t.Context(), client)
				for _, c := range cases {
					if diff := cmp.Diff(c.direct(ctx, seed), c.remote(ctx, seed), comparison); diff != "" {
						t.Errorf("%s, %s, seed %d (-direct +remote):\n%s", name, c.name, seed, diff)
					}
				}
			}
		})
	}
}

// newCluster starts a cluster whose nodes provide all services or none.
func newCluster(t *testing.T, provides []bool) *mpregtest.Cluster {
	quiet := func(int) []mpreg.ServerOption {
		return []mpreg.ServerOption{mpreg.WithLogger(slog.New(slog.DiscardHandler))}
	}
	return mpregtest.NewCluster(t, len(provides), mpregtest.ServerOptions(quiet), mpregtest.Setup(func(i int, s *mpreg.Server) (err error) {
		for _, c := range cases {
			if provides[i] {
				err = errors.Join(err, c.register(s))
			}
		}
		return err
	}))
}
