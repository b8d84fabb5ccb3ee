package chaos_test

import (
	"context"
	"errors"
	"iter"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/codec"
)

// params is how a Go function takes its arguments. Each variant has Values in only one kind of place, so
// that a node which inspects signatures to decide what it can reuse has to find that place.
type params int

const (
	decoded   params = iota // as Go values
	noContext               // the same, without a context
	rawValues               // as Values
	rawNested               // as Values within a map or a slice
	numParams
)

// keywords are the keyword arguments of a function. Key repeats that of the work, so that they differ
// between calls.
type keywords[In, Key any] struct {
	In  In  `json:"in"`
	Key Key `json:"key"`
}

// goFunction is a function as Go code on one node.
type goFunction struct {
	*function
	node   string
	client *mpreg.Client // of its server
	ledger *ledger
}

// code returns the Go function, for this server.
func (f *function) code(s *mpreg.Server, l *ledger) any {
	g := goFunction{f, s.Name(), s.Client(), l}
	switch {
	case f.streams:
		return g.items
	case f.merges:
		return g.merge
	case f.keywords && f.params == rawValues:
		return func(ctx context.Context, w work, k keywords[mpreg.Value, mpreg.Value]) (result, error) {
			l.keeper.values("function", k.In, k.Key)
			var inputs []mpreg.Value
			err := k.In.Decode(&inputs)
			return g.decodeAndRun(ctx, w, inputs, err)
		}
	case f.keywords && f.params == rawNested:
		return func(ctx context.Context, w work, k keywords[[]mpreg.Value, string]) (result, error) {
			l.keeper.values("function", k.In...)
			return g.decodeAndRun(ctx, w, k.In, nil)
		}
	case f.keywords:
		return func(ctx context.Context, w work, k keywords[[]any, string]) (result, error) {
			return g.run(ctx, w, k.In)
		}
	case f.params == rawValues:
		return func(ctx context.Context, raw mpreg.Value, inputs ...mpreg.Value) (result, error) {
			l.keeper.values("function", raw)
			l.keeper.values("function", inputs...)
			var w work
			err := raw.Decode(&w)
			return g.decodeAndRun(ctx, w, inputs, err)
		}
	case f.params == rawNested:
		return func(ctx context.Context, fields map[string]mpreg.Value, inputs ...any) (result, error) {
			l.keeper.keep("function", func() string { return describeFields(fields) })
			var w work
			raw, err := codec.Encode(codec.CBOR{}, fields)
			if err := errors.Join(err, raw.Decode(&w)); err != nil {
				return result{}, mpreg.Errorf(wrongCode, "invalid arguments: %v", err)
			}
			return g.run(ctx, w, inputs)
		}
	case f.params == noContext:
		return func(w work, inputs ...any) (result, error) {
			defer l.begin(w.Key, g.node)()
			return g.finish(context.Background(), w, inputs)
		}
	}
	return func(ctx context.Context, w work, inputs ...any) (result, error) { return g.run(ctx, w, inputs) }
}

// decodeAndRun runs the function with inputs that are still encoded. err is from decoding w.
func (g goFunction) decodeAndRun(ctx context.Context, w work, raw []mpreg.Value, err error) (result, error) {
	inputs, failure := decodeInputs(raw, err)
	if failure != nil {
		return result{}, failure
	}
	return g.run(ctx, w, inputs)
}

// decodeInputs decodes inputs. It fails if that does, or if err, from decoding other arguments, is set.
func decodeInputs(raw []mpreg.Value, err error) ([]any, error) {
	inputs := make([]any, len(raw))
	for i, v := range raw {
		err = errors.Join(err, v.Decode(&inputs[i]))
	}
	if err != nil {
		return nil, mpreg.Errorf(wrongCode, "invalid arguments: %v", err)
	}
	return inputs, nil
}

func (g goFunction) run(ctx context.Context, w work, inputs []any) (result, error) {
	defer g.ledger.begin(w.Key, g.node)()
	if err := g.checkContext(ctx, w); err != nil {
		return result{}, err
	}
	if err := g.hang.wait(ctx, g.node, w); err != nil {
		return result{}, err
	}
	return g.finish(ctx, w.onShard(mpreg.InfoFromContext(ctx).Shard), inputs)
}

func (g goFunction) finish(ctx context.Context, w work, inputs []any) (result, error) {
	r, err := g.execute(ctx, w, inputs, func(name string, inner work) (result, error) {
		if w.Direct {
			return mpreg.Call[result](ctx, g.client, name, inner)
		}
		return mpreg.Call[result](ctx, mpreg.FromContext(ctx), name, inner)
	})
	if _, own := errors.AsType[*ownError](err); own && w.Panics {
		panic(err)
	}
	return r, err
}

func (g goFunction) items(ctx context.Context, w work) iter.Seq2[result, error] {
	return func(yield func(result, error) bool) {
		defer g.ledger.begin(w.Key, g.node)()
		err := g.checkContext(ctx, w)
		if err == nil {
			err = g.stream(ctx, w, yield)
		}
		if err != nil {
			yield(result{}, err)
		}
	}
}

// merge returns what a function that takes the whole list would.
func (g goFunction) merge(ctx context.Context, w work, items iter.Seq2[result, error]) (result, error) {
	defer g.ledger.begin(w.Key, g.node)()
	list := []any{}
	for item, err := range items {
		if err != nil {
			return result{}, err
		}
		list = append(list, item.tree())
	}
	return g.finish(ctx, w, []any{list})
}

// checkContext retains ctx, and checks that it belongs to the call of w.
func (g goFunction) checkContext(ctx context.Context, w work) error {
	g.ledger.keeper.context(ctx, "function")
	info := mpreg.InfoFromContext(ctx)
	return w.checkCaller(info.Headers, info.Trace)
}
