package conformance_test

import (
	"cmp"
	"context"
	"encoding/json"
	"iter"
	"testing"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/codec"
)

// stubsCaller calls through generated gRPC stubs. On its paths, the nodes also provide the functions as gRPC methods.
const stubsCaller = "grpc-stubs"

// grpcStubs is nil in this module, which must not require gRPC. TestStubsConform in test/integrations builds the suite
// with a file that sets it.
var grpcStubs grpcAdapter

type jsonItems = iter.Seq2[json.RawMessage, error]

// A grpcAdapter serves and calls functions as gRPC methods. An input is nil unless the method has a request stream.
type grpcAdapter interface {
	// Method returns the name in the cluster of the method that stands for function, or "" if none does.
	Method(function string) string
	// Register registers the methods, whose handlers call run.
	Register(node *mpreg.Server, run func(ctx context.Context, function string, args []json.RawMessage, input jsonItems, send func(json.RawMessage) error) error)
	// Call passes the result of a method, or each of its items, to receive.
	Call(ctx context.Context, via *mpreg.Client, function string, args []json.RawMessage, input jsonItems, receive func(json.RawMessage), opts ...mpreg.CallOption) error
}

// nameOf returns the name under which the path's caller reaches a function.
func (p path) nameOf(function string) string {
	if p.caller.name != stubsCaller {
		return function
	}
	return cmp.Or(grpcStubs.Method(function), function)
}

func connectStubs(t *testing.T, e endpoint) sendFunc {
	client := newGoClient(t, e, codec.JSON{})
	return func(ctx context.Context, r request) response {
		cmd, plain := r.plainCall()
		if !plain { // in a scenario that has both calls and graphs
			return goCaller{client, codec.JSON{}}.send(ctx, r)
		}
		if r.timeout > 0 {
			var cancel context.CancelFunc
			ctx, cancel = context.WithTimeout(ctx, r.timeout)
			defer cancel()
		}
		var resp response
		receive := r.onItem
		if receive == nil {
			receive = func(result json.RawMessage) { resp = resultOf(cmd, result) }
		}
		err := grpcStubs.Call(ctx, client, cmd.Fun, cmd.Args, r.input, receive, r.options()...)
		if err == nil {
			return resp
		}
		f := failureOf(err)
		if f.Details["function"] == grpcStubs.Method(cmd.Fun) {
			f.Details["function"] = cmd.Fun
		}
		return response{Err: f}
	}
}

// registerMethods registers the functions of n as gRPC methods too.
func (n *node) registerMethods(probes *probes) {
	all := functions(n, probes)
	grpcStubs.Register(n.Server, func(ctx context.Context, function string, args []json.RawMessage, input jsonItems, send func(json.RawMessage) error) error {
		var more []any
		if input != nil {
			more = append(more, decodeParts(input))
		}
		result, err := invoke(ctx, all[function].fn, message{Args: args}, more...)
		if err != nil {
			return err
		}
		items, isStream := result.(stream)
		if !isStream {
			return send(encode(result))
		}
		for item, err := range items {
			if err == nil {
				err = send(encode(item))
			}
			if err != nil {
				return err
			}
		}
		return nil
	})
}

func decodeParts(input jsonItems) iter.Seq2[part, error] {
	return func(yield func(part, error) bool) {
		input(func(item json.RawMessage, err error) bool {
			if err != nil {
				return yield(part{}, err)
			}
			return yield(decode[part](item), nil)
		})
	}
}
