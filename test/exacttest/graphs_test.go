package exacttest

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"log/slog"
	"math/rand/v2"
	"reflect"
	"slices"
	"testing"
	"testing/synctest"

	"github.com/google/go-cmp/cmp"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/codec"
	"github.com/mpreg/mpreg/internal/generated"
	"github.com/mpreg/mpreg/internal/testkit"
	"github.com/mpreg/mpreg/mpregtest"
)

// TestGraphsEqualDirectCalls builds random graphs of the methods' own types, and makes the same calls directly.
func TestGraphsEqualDirectCalls(t *testing.T) {
	graphs := 40 * *scale
	if testing.Short() {
		graphs = 8
	}
	quiet := func(int) []mpreg.ServerOption {
		return []mpreg.ServerOption{mpreg.WithLogger(slog.New(slog.DiscardHandler))}
	}
	leaseSmallResults := func(_ int, c *mpreg.Config) { c.KeepBytes = 100 }
	for name, providers := range map[string][]int{"one process": {0}, "remote": {1, 2}} {
		synctest.Test(t, func(t *testing.T) {
			cluster := mpregtest.NewCluster(t, 1+slices.Max(providers), mpregtest.ServerOptions(quiet), mpregtest.Config(leaseSmallResults))
			for _, c := range graphCases {
				sources, sinks := cluster.Node(providers[0]).Server(), cluster.Node(slices.Max(providers)).Server()
				testkit.Must(t, c.register(sources, sinks))
			}
			cluster.WaitConverged()
			client := cluster.Node(0).Server().Client()
			if name == "remote" {
				client = cluster.Node(0).Client()
			}
			outcomes := make(tally)
			seed := uint64(0)
			for _, c := range graphCases {
				for range graphs {
					seed++
					for _, format := range []codec.Codec{codec.JSON{}, codec.CBOR{}, nil}[seed%2:][:2] {
						outcome, problem := c.run(t.Context(), client.With(mpreg.UseCodec(format)), seed)
						if outcomes[outcome]++; problem != "" {
							t.Errorf("%s, %s, seed %d, %T: %s", name, c.name, seed, format, problem)
						}
					}
				}
			}
			outcomes.check(t, name, "the same error", hiddenToPlain)
		})
	}
}

type graphCase struct {
	name     string
	register func(sources, sinks *mpreg.Server) error
	run      func(ctx context.Context, client *mpreg.Client, seed uint64) (outcome, problem string)
}

// An adder is the method Add of a definition.
type adder func(*mpreg.Request, ...any) *mpreg.Command

type definitions struct{ make, list, watch, edit, merge, drain, pack, unpack adder }

func newGraphCase[T any](
	name string,
	registerSource func(*mpreg.Server, source[T], ...string) error,
	registerSink func(*mpreg.Server, sink[T], ...string) error,
	sources source[T],
	sinks sink[T],
	defs definitions,
) graphCase {
	plain := mpreg.Def[func(context.Context, []T) (int, error)](name + ".count")
	register := func(first, second *mpreg.Server) error {
		return errors.Join(registerSource(first, flow[T]{}, "shard=0", "shard=1"), registerSink(second, flow[T]{}))
	}
	run := func(ctx context.Context, client *mpreg.Client, seed uint64) (outcome, problem string) {
		direct, remote := streamsOf[T](ctx, flow[T]{}, flow[T]{}, seed), streamsOf(mpreg.NewContext(ctx, client), sources, sinks, seed)
		if reason := reasonIn(fmt.Sprint(remote...), nilEmbedded); reason != "" {
			return reason, ""
		}
		if diff := cmp.Diff(direct, remote, comparison); diff != "" {
			return "", "streams differ (-direct +remote):\n" + diff
		}
		b := &builder[T]{definitions: defs, ctx: ctx, rand: rand.New(rand.NewPCG(seed, 2)), request: mpreg.NewRequest()}
		last := b.command(3)
		if seed%8 == 7 && generated.Lookup(name+".Make", nil).Hidden { // a plain function would lose the hidden fields
			plain.Add(b.request, last.arg)
			_, err := client.Do(ctx, b.request)
			if reason := reasonIn(fmt.Sprint(err), hiddenToPlain, nilEmbedded); reason != "" {
				return reason, ""
			}
			return "", fmt.Sprintf("a plain function takes hidden fields, with the error %v", err)
		}
		var got []T
		response, err := client.Do(ctx, b.request)
		if err == nil {
			got, err = mpreg.Get[[]T](response, last.arg.(*mpreg.Command))
		}
		switch reason := reasonIn(fmt.Sprint(err), nilEmbedded); {
		case reason != "":
			return reason, ""
		case last.err != nil && errors.Is(err, errRandom):
			return "the same error", ""
		case last.err == nil && err == nil && cmp.Equal(last.value, got, comparison):
			return "equal", ""
		}
		text, _ := b.request.MarshalJSON()
		return "", fmt.Sprintf("error %v, want %v (-direct +graph):\n%s\n%s", err, last.err, cmp.Diff(last.value, got, comparison), text)
	}
	return graphCase{name, register, run}
}

// streamsOf returns what a caller sees of a stream that may fail after its items, and of a method that reads that stream.
func streamsOf[T any](ctx context.Context, from source[T], to sink[T], seed uint64) (seen []any) {
	for item, err := range from.Watch(ctx, seed) {
		seen = append(seen, item, fmt.Sprint(err))
	}
	list, err := to.Drain(ctx, from.Watch(ctx, seed))
	return append(seen, list, reasonIn(fmt.Sprint(err), nilEmbedded), err != nil, errors.Is(err, errRandom))
}

// flow implements source and sink.
type flow[T any] struct{}

func valueOf[T any](seed uint64) (v T) {
	fill(rand.New(rand.NewPCG(seed, 3)), reflect.ValueOf(&v).Elem(), 5)
	return v
}

func failureOf(seed uint64) error {
	if seed%8 == 0 {
		return errRandom
	}
	return nil
}

func (flow[T]) Make(_ context.Context, seed uint64) (T, error) {
	return valueOf[T](seed), failureOf(seed)
}

func (flow[T]) List(_ context.Context, seed uint64) (list []T, _ error) {
	for i := range seed % 3 {
		list = append(list, valueOf[T](seed+i))
	}
	return list, failureOf(seed)
}

func (f flow[T]) Watch(ctx context.Context, seed uint64) iter.Seq2[T, error] {
	return streamOf(f.List(ctx, seed))
}

func streamOf[T any](items []T, failure error) iter.Seq2[T, error] {
	return func(yield func(T, error) bool) {
		for _, item := range items {
			if !yield(item, nil) {
				return
			}
		}
		if failure != nil {
			yield(*new(T), failure)
		}
	}
}

func (flow[T]) Edit(_ context.Context, seed uint64, value T) (T, error) {
	edit(rand.New(rand.NewPCG(seed, 4)), reflect.ValueOf(&value).Elem())
	return value, failureOf(seed)
}

func (flow[T]) Merge(_ context.Context, values []T) ([]T, error) { return values, nil }

func (flow[T]) Drain(_ context.Context, values iter.Seq2[T, error]) ([]T, error) {
	list := []T{}
	for value, err := range values {
		if err != nil {
			return nil, err
		}
		list = append(list, value)
	}
	return list, nil
}

func (flow[T]) Pack(_ context.Context, first T, rest ...T) (Pack[T], error) {
	return Pack[T]{Head[T]{first}, rest}, nil
}

func (flow[T]) Unpack(_ context.Context, pack Pack[T]) (T, error) { return pack.First, nil }

// An expression is an argument in a graph, and what the direct calls have made of it.
type expression[V any] struct {
	arg   any
	value V
	err   error
}

// A builder adds random commands to a request, and calls their methods.
type builder[T any] struct {
	definitions
	direct  flow[T]
	ctx     context.Context
	rand    *rand.Rand
	request *mpreg.Request
}

// seed returns a seed with which a method rarely fails, so that most graphs succeed.
func (b *builder[T]) seed() uint64 {
	seed := b.rand.Uint64N(1 << 20)
	return seed | min(b.rand.Uint64N(3), 1)
}

// one returns an expression of type T.
func (b *builder[T]) one(depth int) (e expression[T]) {
	seed := b.seed()
	switch b.rand.IntN(3 + min(depth, 1)*5) {
	case 0:
		return expression[T]{arg: valueOf[T](seed), value: valueOf[T](seed)}
	case 1:
		e.arg = b.make(b.request, seed)
		e.value, e.err = b.direct.Make(b.ctx, seed)
	case 2:
		return expression[T]{arg: b.make(b.request, seed*8).Optional(0, valueOf[T](seed)), value: valueOf[T](seed)}
	case 3:
		in := b.one(depth - 1)
		e.arg = b.edit(b.request, seed, in.arg)
		e.value, e.err = b.direct.Edit(b.ctx, seed, in.value)
		e.err = errors.Join(in.err, e.err)
	case 4:
		e = b.one(depth - 1)
		e.arg = b.pack(b.request, e.arg).Field("first")
	case 5:
		e = b.one(depth - 1)
		if source, ok := e.arg.(mpreg.Source); ok && seed%4 == 1 {
			e.arg = b.unpack(b.request, Pack[T]{}).Put("first", source)
		} else {
			e.arg = b.unpack(b.request, map[string]any{"first": e.arg})
		}
	case 6: // Put must add a key to the literal
		list := b.command(depth - 1)
		literal := Pack[T]{Head: Head[T]{valueOf[T](seed)}}
		return expression[T]{b.unpack(b.request, literal).Put("rest", list.arg.(*mpreg.Command)), valueOf[T](seed), list.err}
	default:
		e.arg = b.make(b.request, seed).AtEach("shard=*").RequireShards(1).Field(1)
		e.value, e.err = b.direct.Make(b.ctx, seed)
	}
	return e
}

// many returns an expression of type []T.
func (b *builder[T]) many(depth int) (e expression[[]T]) {
	switch seed := b.seed(); b.rand.IntN(6) {
	case 0:
		e.arg, _ = b.direct.List(b.ctx, seed)
		e.value, _ = b.direct.List(b.ctx, seed)
	case 1:
		x, y := b.one(depth), b.one(depth)
		return expression[[]T]{[]any{x.arg, y.arg}, []T{x.value, y.value}, errors.Join(x.err, y.err)}
	case 2:
		x, y, z := b.one(0), b.one(depth), b.one(0)
		return expression[[]T]{b.pack(b.request, x.arg, y.arg, z.arg).Field("rest"), []T{y.value, z.value}, errors.Join(x.err, y.err, z.err)}
	default:
		return b.command(depth)
	}
	return e
}

// command returns a command whose result is a []T.
func (b *builder[T]) command(depth int) (e expression[[]T]) {
	seed := b.seed()
	choice := b.rand.IntN(3)
	if depth > 0 {
		choice = 3 + b.rand.IntN(5)
	}
	switch choice {
	case 0:
		e.arg = b.list(b.request, seed)
		e.value, e.err = b.direct.List(b.ctx, seed)
	case 1:
		e.arg = b.watch(b.request, seed)
		e.value, e.err = b.direct.Drain(b.ctx, b.direct.Watch(b.ctx, seed))
	case 2:
		return expression[[]T]{b.make(b.request, seed).AtEach("shard=*").RequireShards(1), []T{valueOf[T](seed), valueOf[T](seed)}, failureOf(seed)}
	case 3:
		e = b.many(depth - 1)
		e.arg = b.merge(b.request, e.arg)
	case 4:
		e = b.many(depth - 1)
		e.arg, e.value = b.drain(b.request, e.arg), append([]T{}, e.value...)
	case 5:
		e = b.command(depth - 1)
		packs := b.pack(b.request, e.arg.(*mpreg.Command).Each())
		e.value = append([]T{}, e.value...)
		switch b.rand.IntN(3) {
		case 0:
			e.arg = b.merge(b.request, packs.Field("first"))
		case 1:
			e.arg = b.unpack(b.request, packs.Each())
		default:
			e.arg = b.unpack(b.request, Pack[T]{}).Put("first", packs.Each().Field("first"))
		}
	default:
		return b.editEach(b.command(depth-1), seed, choice == 6)
	}
	return e
}

func (b *builder[T]) editEach(in expression[[]T], seed uint64, isOptional bool) expression[[]T] {
	isOptional = isOptional && in.err == nil // the fallback would also cover the failure of the input
	if isOptional && seed%4 == 1 {
		seed *= 8
	}
	edited := b.edit(b.request, seed, in.arg.(*mpreg.Command).Each())
	if isOptional {
		edited.Optional(0, valueOf[T](seed))
	}
	e := expression[[]T]{edited, []T{}, in.err}
	for _, item := range in.value {
		item, err := b.direct.Edit(b.ctx, seed, item)
		if err != nil && isOptional {
			item, err = valueOf[T](seed), nil
		}
		e.value, e.err = append(e.value, item), errors.Join(e.err, err)
	}
	return e
}
