package exacttest

import (
	"context"
	"errors"
	"fmt"
	"math/big"
	"math/rand/v2"
	"reflect"

	"github.com/google/go-cmp/cmp"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/codec"
)

// test/releasetest also compiles this file and values_test.go against each release, so they use only its public API.

var errRandom = errors.New("random failure")

func registerErrors() { mpreg.RegisterError(2001, errRandom) }

// From firstAssigningSeed on, methods only assign single values, so that their changes come back as a patch.
const firstAssigningSeed = 1000

type editor[A, B, R any] struct{}

func (editor[A, B, R]) Do(_ context.Context, seed uint64, a A, b *B, c any) (result R, list []A, err error) {
	r := rand.New(rand.NewPCG(seed, 1))
	change := edit
	if seed >= firstAssigningSeed {
		change = assignValues
	}
	change(r, reflect.ValueOf(&a).Elem())
	change(r, reflect.ValueOf(&b).Elem())
	change(r, reflect.ValueOf(&c).Elem())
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

// differences calls each service directly and through client, and describes the outcomes that differ. The seed also
// chooses the codec.
func differences(ctx context.Context, client *mpreg.Client, seed uint64) (found []string) {
	return differencesIn(ctx, client.With(mpreg.UseCodec([]codec.Codec{nil, codec.JSON{}, codec.CBOR{}}[seed%3])), seed)
}

// differencesIn is like differences, in the codec of client.
func differencesIn(ctx context.Context, client *mpreg.Client, seed uint64) (found []string) {
	ctx = mpreg.NewContext(ctx, client)
	for _, c := range cases {
		if diff := cmp.Diff(c.direct(ctx, seed), c.remote(ctx, seed), comparison); diff != "" {
			found = append(found, fmt.Sprintf("%s, seed %d (-direct +remote):\n%s", c.name, seed, diff))
		}
	}
	return found
}

func registerServices(s *mpreg.Server) (err error) {
	for _, c := range cases {
		err = errors.Join(err, c.register(s))
	}
	return err
}
