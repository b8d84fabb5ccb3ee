package exacttest

import (
	"context"
	"errors"
	"fmt"
	"math/big"
	"math/rand/v2"
	"reflect"
	"strings"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/codec"
)

// test/releasetest also compiles this file and values_test.go against each release, so they use only its public API.

var errRandom = errors.New("random failure")

func registerErrors() { mpreg.RegisterError(2001, errRandom) }

// From firstAssigningSeed on, methods only assign single values, so that their changes come back as a patch.
const firstAssigningSeed = 1_000_000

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

	plain     any // a plain function that does the same
	arguments func(seed uint64) []any
}

// readOnly says for which parameters the generator offers nothing but the directive "readonly".
type readOnly struct{ a, b bool }

func newCase[A, B, R any](name string, register func(*mpreg.Server, service[A, B, R], ...string) error, client service[A, B, R], dropped readOnly) testCase {
	type results = struct {
		Result  R   `json:"result"`
		Result2 []A `json:"result2"`
	}
	return testCase{
		name:     name,
		register: func(s *mpreg.Server) error { return register(s, editor[A, B, R]{}) },
		direct: func(ctx context.Context, seed uint64) outcome {
			return call[A, B, R](ctx, editor[A, B, R]{}, seed, dropped)
		},
		remote: func(ctx context.Context, seed uint64) outcome { return call(ctx, client, seed, readOnly{}) },
		plain: func(ctx context.Context, seed uint64, a A, b *B, c any) (r results, err error) {
			r.Result, r.Result2, err = editor[A, B, R]{}.Do(ctx, seed, a, b, c)
			return r, err
		},
		arguments: func(seed uint64) []any {
			args := argumentsOf[A, B](seed)
			return []any{seed, &args.A, args.B, args.C}
		},
	}
}

type arguments[A, B any] struct {
	A A
	B *B
	C any
}

func argumentsOf[A, B any](seed uint64) (args arguments[A, B]) {
	r := rand.New(rand.NewPCG(seed, 0))
	for _, arg := range parts(reflect.ValueOf(&args).Elem()) {
		fill(r, arg, 6)
	}
	return args
}

// call passes copies of the arguments whose changes are to be dropped.
func call[A, B, R any](ctx context.Context, s service[A, B, R], seed uint64, dropped readOnly) (o outcome) {
	args := argumentsOf[A, B](seed)
	o.Held = references(reflect.ValueOf(args))
	passed := args
	if dropped.a {
		passed.A = argumentsOf[A, B](seed).A
	}
	if dropped.b {
		passed.B = argumentsOf[A, B](seed).B
	}
	var err error
	o.Result, o.List, err = s.Do(ctx, seed, passed.A, passed.B, passed.C)
	o.A, o.B, o.C = args.A, args.B, args.C
	if err != nil {
		o.Error = err.Error()
	}
	return o
}

var comparison = cmp.Options{
	cmp.Exporter(func(reflect.Type) bool { return true }),
	cmp.Comparer(func(a, b big.Int) bool { return a.Cmp(&b) == 0 }),
	cmp.Comparer(func(a, b time.Time) bool { return a.Format(time.RFC3339Nano) == b.Format(time.RFC3339Nano) }), // with the offset
}

// The reasons for which a call may fail although the direct call succeeds, each a part of its error.
const (
	masked        = "Token do not preserve its value"
	hiddenToPlain = "only one of the two functions carries"
	nilEmbedded   = "has only omitted fields, so it would arrive as nil"
)

// reasonIn returns the first of the reasons that an error's text has, or "".
func reasonIn(text string, reasons ...string) string {
	for _, reason := range reasons {
		if strings.Contains(text, reason) {
			return reason
		}
	}
	return ""
}

// A tally counts outcomes: "equal", or the reason for a failure.
type tally map[string]int

// differences calls each service directly and through client, and describes the outcomes that differ. The seed also
// chooses the codec.
func (counts tally) differences(ctx context.Context, client *mpreg.Client, seed uint64) (found []string) {
	ctx = mpreg.NewContext(ctx, client.With(mpreg.UseCodec([]codec.Codec{nil, codec.JSON{}, codec.CBOR{}}[seed%3])))
	for _, c := range cases {
		direct, remote := c.direct(ctx, seed), c.remote(ctx, seed)
		switch reason := reasonIn(remote.Error, masked, nilEmbedded); {
		case reason != "":
			counts[reason]++
		case cmp.Equal(direct, remote, comparison):
			counts["equal"]++
		case direct.Error != remote.Error:
			found = append(found, fmt.Sprintf("%s, seed %d: error %q, want %q", c.name, seed, remote.Error, direct.Error))
		default:
			found = append(found, fmt.Sprintf("%s, seed %d (-direct +remote):\n%s", c.name, seed, cmp.Diff(direct, remote, comparison)))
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
