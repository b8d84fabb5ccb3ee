package main

import (
	"context"
	"slices"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/codec"
)

// A route is a way in which a value travels from its sender to its receiver.
type route struct {
	name string
	run  func(ctx context.Context, c call) (view, error)
	uses needs
}

// isPlain reports whether the route only encodes an argument and decodes it.
func (r route) isPlain() bool { return r.name == "argument" || r.name == "encoded" }

// needs restricts the inputs and receivers of a route.
type needs uint8

const (
	goFunctions needs = 1 << iota // workers lack the functions that the route calls
	pairs                         // the route uses the fields of a pair
	staticTypes                   // the route uses input.static
)

var routes = []route{
	{"argument", argument, 0},
	{"encoded", encoded, 0},
	{"keyword", keyword, 0},
	{"input-item", inputItem, goFunctions},
	{"result", result, goFunctions},
	{"item", item, goFunctions},
	{"typed-result", staticResult, goFunctions | staticTypes},
	{"typed-item", staticItem, goFunctions | staticTypes},
	{"collected", collected, goFunctions},
	{"fan-out-list", fanOutList, goFunctions},
	{"literal", graph(literal), 0},
	{"fallback", graph(fallback), 0},
	{"fallback-field", graph(fallbackField), goFunctions | pairs},
	{"put-beside", graph(putBeside), pairs},
	{"put", graph(put), 0},
	{"reference", graph(reference), 0},
	{"field", graph(field), goFunctions | pairs},
	{"echo", graph(echo), 0},
	{"each", graph(each), 0},
}

// A call sends one input to the functions that have one loc.
type call struct {
	client *mpreg.Client
	codec  codec.Codec
	loc    string
	input
}

func (c call) at() *mpreg.Client { return c.client.With(mpreg.At(c.loc)) }

func argument(ctx context.Context, c call) (view, error) {
	return mpreg.Call[view](ctx, c.at(), "see", c.id(), c.sent)
}

// encoded sends what the codec itself writes, which a program may also have stored.
func encoded(ctx context.Context, c call) (view, error) {
	v, err := codec.Encode(c.codec, c.sent)
	if err != nil {
		return nil, err
	}
	return mpreg.Call[view](ctx, c.at(), "see", c.id(), v)
}

func keyword(ctx context.Context, c call) (view, error) {
	return mpreg.Call[view](ctx, c.at(), "see_keyword", c.id(), mpreg.Kwargs{"X": c.sent})
}

func inputItem(ctx context.Context, c call) (view, error) {
	return mpreg.Call[view](ctx, c.at(), "see_input", c.id(), slices.Values([]any{c.sent}))
}

func result(ctx context.Context, c call) (view, error) {
	v, err := c.at().Call(ctx, "make", c.id())
	return see(c.input, v.Decode), err
}

func item(ctx context.Context, c call) (last view, _ error) {
	for v, err := range c.at().Stream(ctx, "make_stream", c.id()) {
		if err != nil {
			return nil, err
		}
		last = see(c.input, v.Decode)
	}
	return last, nil
}

func staticResult(ctx context.Context, c call) (view, error) {
	got, err := c.static.result(ctx, c.at(), c.id())
	return view{"typed": describeArrival(c.input, got)}, err
}

func staticItem(ctx context.Context, c call) (view, error) {
	got, err := c.static.item(ctx, c.at(), c.id())
	return view{"typed": describeArrival(c.input, got)}, err
}

// collected calls a streaming function as a plain one, so that the node collects its items into a list.
func collected(ctx context.Context, c call) (view, error) {
	list, err := c.at().Call(ctx, "make_stream", c.id())
	last, _ := list.Get("1")
	return see(c.input, last.Decode), err
}

func fanOutList(ctx context.Context, c call) (view, error) {
	r := mpreg.NewRequest()
	list, err := c.do(ctx, r, r.Add("make", r.Add("echo", []string{c.id(), c.id()}).Each()))
	last, _ := list.Get("1")
	return see(c.input, last.Decode), err
}

// do runs a request, and returns the result of its last command.
func (c call) do(ctx context.Context, r *mpreg.Request, last *mpreg.Command) (mpreg.Value, error) {
	last.At(c.loc)
	response, err := c.client.Do(ctx, r)
	if err != nil {
		return mpreg.Value{}, err
	}
	return response.Value(last)
}

// graph returns the route of a request whose last command returns a view, or a list of equal views.
func graph(build func(r *mpreg.Request, c call) *mpreg.Command) func(context.Context, call) (view, error) {
	return func(ctx context.Context, c call) (seen view, _ error) {
		r := mpreg.NewRequest()
		v, err := c.do(ctx, r, build(r, c))
		if err != nil {
			return nil, err
		}
		if first, isList := v.Get("0"); isList {
			v = first
		}
		err = v.Decode(&seen)
		return seen, err
	}
}

func literal(r *mpreg.Request, c call) *mpreg.Command {
	return r.Add("see", c.id(), c.sent)
}

func fallback(r *mpreg.Request, c call) *mpreg.Command {
	return r.Add("see", c.id(), r.Add("missing").Optional(0, c.sent))
}

func fallbackField(r *mpreg.Request, c call) *mpreg.Command {
	pair := r.Add("missing").Optional(0, c.sent)
	return r.Add("see_halves", c.id(), pair.Field("A"), pair.Field("B"))
}

func putBeside(r *mpreg.Request, c call) *mpreg.Command {
	return r.Add("see", c.id(), c.sent).Put("Slot", r.Add("echo", 1))
}

func put(r *mpreg.Request, c call) *mpreg.Command {
	return r.Add("see_member", c.id(), map[string]any{}).Put("X", r.Add("make", c.id()))
}

func reference(r *mpreg.Request, c call) *mpreg.Command {
	return r.Add("see", c.id(), r.Add("make", c.id()))
}

func field(r *mpreg.Request, c call) *mpreg.Command {
	pair := r.Add("make", c.id())
	return r.Add("see_halves", c.id(), pair.Field("A"), pair.Field("B"))
}

func echo(r *mpreg.Request, c call) *mpreg.Command {
	return r.Add("see", c.id(), r.Add("echo", c.sent))
}

func each(r *mpreg.Request, c call) *mpreg.Command {
	return r.Add("see", c.id(), r.Add("make_stream", c.id()).Each())
}
