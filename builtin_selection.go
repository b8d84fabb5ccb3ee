package mpreg

import (
	"context"
	"slices"

	"github.com/mpreg/mpreg/codec"
	"github.com/mpreg/mpreg/internal/registry"
	"github.com/mpreg/mpreg/internal/registry/contract"
	"github.com/mpreg/mpreg/internal/wire"
)

// Some request headers select what a built-in function returns. They are not arguments, because older nodes would reject
// those. But an interceptor may cache or share results by function and arguments, and would then give one caller's part of
// a listing to all others. So interceptors see these headers as an additional argument, which is removed again behind them.

// selectingHeaders has the headers on which the result of each built-in function depends.
var selectingHeaders = map[string][]string{
	"mpreg.peers":     {wire.HeaderPrefix, wire.HeaderCatalogs},
	"mpreg.functions": {wire.HeaderPrefix},
	"mpreg.activity":  {wire.HeaderIdle},
	"mpreg.providers": {restartingHeader},
	"mpreg.describe":  {contract.SharedHeader},
}

// showSelection is the outermost interceptor of a chain. It appends a [wire.Selection] to the arguments, if the call has such headers.
func showSelection(next Invoker) Invoker {
	return func(ctx context.Context, inv *Invocation) (Value, error) {
		headers := selectionOf(inv)
		if headers == nil {
			return next(ctx, inv)
		}
		argument, err := codec.Encode(codec.JSON{}, wire.Selection{Headers: headers})
		if err != nil {
			return Value{}, err
		}
		shown := *inv
		shown.Args = append(slices.Clip(inv.Args), argument)
		return next(ctx, &shown)
	}
}

// selectionOf returns the headers of inv that select its result, or nil.
func selectionOf(inv *Invocation) (headers map[string]string) {
	if !registry.IsReserved(inv.Function) {
		return nil
	}
	for _, name := range selectingHeaders[inv.Function] {
		if value, ok := inv.Headers[name]; ok {
			if headers == nil {
				headers = make(map[string]string)
			}
			headers[name] = value
		}
	}
	return headers
}

// hideSelection is the innermost interceptor of a chain. It removes the argument of showSelection.
func hideSelection(next Invoker) Invoker {
	return func(ctx context.Context, inv *Invocation) (Value, error) {
		if !registry.IsReserved(inv.Function) || selectingHeaders[inv.Function] == nil {
			return next(ctx, inv)
		}
		original := *inv
		original.Args = wire.WithoutSelection(inv.Args)
		return next(ctx, &original)
	}
}
