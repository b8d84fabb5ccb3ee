package main

import (
	"context"
	"slices"

	"github.com/mpreg/mpreg"
)

// A call is what is measured.
type call = func(context.Context) error

// A route prepares a call that carries a value in one way.
type route func(*mpreg.Client, value) call

// withRoute is the route "argument" for a caller that creates its option, and calls Client.With, for each call.
const withRoute = "with"

// prepare returns the call that takes a route with an option.
func prepare(c *mpreg.Client, route, option string, v value) call {
	if route != withRoute {
		return routes[route](c.With(options[option]()...), v)
	}
	return func(ctx context.Context) error {
		_, err := c.With(options[option]()...).Call(ctx, take, v.data)
		return err
	}
}

// usualRoutes are tried with each option.
var usualRoutes = []string{"argument", withRoute, "typed", "typed-item", "reference"}

// routes has each kind of call, and each kind of input of a call graph. A name has no spaces.
var routes = map[string]route{
	"typed":      func(c *mpreg.Client, v value) call { return v.bind(c) },
	"typed-item": func(c *mpreg.Client, v value) call { return v.stream(c) },
	"argument":   plain(func(v value) (string, []any) { return take, []any{v.data} }),
	"keyword":    plain(func(v value) (string, []any) { return take, []any{mpreg.Kwargs{"x": v.data}} }),
	"input-item": plain(func(v value) (string, []any) { return takeStream, []any{repeat(v.data)} }),
	"result":     plain(func(value) (string, []any) { return give, nil }),
	"collected":  plain(func(value) (string, []any) { return giveStream, nil }),

	"literal":   graph(func(r *mpreg.Request, v value) { r.Add("echo", r.Add(take, v.data)) }),
	"reference": graph(func(r *mpreg.Request, _ value) { r.Add(take, r.Add(give)) }),
	"field":     graph(func(r *mpreg.Request, _ value) { r.Add(take, r.Add(giveBox).Field("Value")) }),
	"echo":      graph(func(r *mpreg.Request, v value) { r.Add(take, r.Add("echo", v.data)) }),
	"fallback":  graph(func(r *mpreg.Request, v value) { r.Add(take, r.Add(give).Optional(0, v.data)) }),
	"after":     graph(func(r *mpreg.Request, v value) { r.Add(take, v.data).After(r.Add(give)) }),
	"each":      graph(func(r *mpreg.Request, _ value) { r.Add(take, r.Add(giveStream).Each()) }),
	"put":       graph(func(r *mpreg.Request, _ value) { r.Add(takeBox, box[any]{}).Put("Value", r.Add(give)) }),
	"put-beside": graph(func(r *mpreg.Request, v value) {
		r.Add(takeBox, box[any]{Value: v.data}).Put("Slot", r.Add("echo", 1))
	}),
	"each-literal": graph(func(r *mpreg.Request, v value) {
		r.Add(take, r.Add("echo", slices.Repeat([]any{v.data}, streamItems)).Each())
	}),
	"fan-out-list": graph(func(r *mpreg.Request, _ value) { r.Add(takeList, r.Add(give).AtEach(providerLoc)) }),
}

// plain returns the route of an untyped call.
func plain(choose func(value) (function string, args []any)) route {
	return func(c *mpreg.Client, v value) call {
		function, args := choose(v)
		return func(ctx context.Context) error {
			_, err := c.Call(ctx, function, args...)
			return err
		}
	}
}

// graph returns the route of a request. Building it is part of the cost, because callers build one for each call.
func graph(build func(*mpreg.Request, value)) route {
	return func(c *mpreg.Client, v value) call {
		return func(ctx context.Context) error {
			r := mpreg.NewRequest()
			build(r, v)
			_, err := c.Do(ctx, r)
			return err
		}
	}
}
