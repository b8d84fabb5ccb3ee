package mpreg

import (
	"context"
	"maps"
	"net/url"
	"slices"
	"strings"

	"github.com/mpreg/mpreg/codec"
	"github.com/mpreg/mpreg/internal/wire"
)

// Some request headers select a part of a listing. They are not arguments, because the previous release would reject those.
// But an interceptor may cache or share results by function and arguments, and would then give one caller's part to all
// others. So interceptors see these headers as one more argument, which is removed again behind them.

// selectionPrefix begins that argument. It is a string, which stays recognizable if an interceptor converts it.
const selectionPrefix = "mpreg.headers?"

// selectingHeaders returns the headers on which the result of a function depends.
func selectingHeaders(function string) []string {
	switch function {
	case "mpreg.peers":
		return []string{wire.HeaderPrefix, wire.HeaderCatalogs}
	case "mpreg.functions":
		return []string{wire.HeaderPrefix}
	case "mpreg.activity":
		return []string{wire.HeaderIdle}
	}
	return nil
}

// wholeListingKey marks the context of a call that must ignore its selecting headers.
type wholeListingKey struct{}

// selectionFrom returns the headers by which a built-in function selects its result.
func selectionFrom(ctx context.Context) map[string]string {
	if ctx.Value(wholeListingKey{}) != nil {
		return nil
	}
	return InfoFromContext(ctx).Headers
}

// showSelection is the outermost interceptor of a chain. It appends the selecting headers of a call to its arguments.
//
// That can make the call fail, as when an interceptor signs the arguments, or sends them through another client. The call is
// then repeated for the whole listing, so every caller must accept that too.
func showSelection(next Invoker) Invoker {
	return func(ctx context.Context, inv *Invocation) (Value, error) {
		text := selectionOf(inv)
		if text == "" {
			return next(ctx, inv)
		}
		argument, err := codec.Encode(codec.JSON{}, selectionPrefix+text)
		if err != nil {
			return Value{}, err
		}
		narrow := *inv
		narrow.Args = append(slices.Clip(inv.Args), argument)
		narrow.Headers = maps.Clone(inv.Headers) // interceptors may add to them
		v, err := next(ctx, &narrow)
		if err == nil || ctx.Err() != nil || isTransient(err) {
			return v, err
		}
		whole := *inv
		whole.Headers = maps.Clone(inv.Headers)
		for _, name := range selectingHeaders(inv.Function) {
			delete(whole.Headers, name)
		}
		return next(context.WithValue(ctx, wholeListingKey{}, true), &whole)
	}
}

// isTransient reports whether err is due to the state of the cluster, and not to the call's arguments.
func isTransient(err error) bool {
	return slices.Contains([]Code{Unavailable, DeadlineExceeded, ResourceExhausted}, asError(err).Code)
}

// selectionOf returns the selecting headers of inv in the form of a URL's query, or "" if it has none.
func selectionOf(inv *Invocation) string {
	names := selectingHeaders(inv.Function)
	if names == nil {
		return ""
	}
	selection := make(url.Values)
	for _, name := range names {
		if value, ok := inv.Headers[name]; ok {
			selection.Set(name, value)
		}
	}
	return selection.Encode()
}

// hideSelection is the innermost interceptor of a chain. It removes the argument of showSelection.
func hideSelection(next Invoker) Invoker {
	return func(ctx context.Context, inv *Invocation) (Value, error) {
		if selectingHeaders(inv.Function) == nil {
			return next(ctx, inv)
		}
		original := *inv
		original.Args = slices.DeleteFunc(slices.Clone(inv.Args), isSelection)
		return next(ctx, &original)
	}
}

func isSelection(argument Value) bool {
	var text string
	return argument.Decode(&text) == nil && strings.HasPrefix(text, selectionPrefix)
}
