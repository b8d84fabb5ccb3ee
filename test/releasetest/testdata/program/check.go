package main

import (
	"context"
	"errors"
	"fmt"
	"reflect"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/codec"
)

// checks collects what is not as it was.
type checks struct {
	ctx         context.Context
	client      *mpreg.Client // connected to the node that coordinates
	name        string        // of the codec
	here, there string        // locs, each of one node, which is called so
	problems    []error
}

// checkCalls makes every kind of call through the node at url, in both codecs, of
// functions at the nodes that are called loc and other.
func checkCalls(ctx context.Context, url, loc, other string) error {
	var problems []error
	for _, c := range []codec.Codec{codec.JSON{}, codec.CBOR{}} {
		client := mpreg.NewClient(url, mpreg.WithCodec(c), mpreg.Timeout(patience))
		k := &checks{ctx: ctx, client: client, name: c.Name(), here: loc, there: other}
		if err := k.meet(); err != nil {
			return errors.Join(err, client.Close())
		}
		for _, node := range []string{loc, other} {
			at := client.With(mpreg.At(node))
			k.values(at)
			k.functions(at, node)
			k.errors(at, node)
			k.streams(at, node)
			k.events(at, node)
			k.ends(at)
		}
		k.graph()
		k.large(loc, other)
		k.large(other, loc)
		k.all()
		problems = append(problems, k.problems...)
		problems = append(problems, client.Close())
	}
	return errors.Join(problems...)
}

// meet waits until the node knows what both others offer.
func (k *checks) meet() error {
	for _, node := range []string{k.here, k.there} {
		got, err := mpreg.Call[seen](k.ctx, k.client.With(mpreg.At(node), mpreg.WaitForRoute()), "seen")
		if err != nil || got.Node != node {
			return fmt.Errorf("at %s: ran on %q, %w", node, got.Node, err)
		}
	}
	return nil
}

func (k *checks) report(what string, got, want any) {
	k.problems = append(k.problems, fmt.Errorf("%s, %s:\n got %#v\nwant %#v", k.name, what, got, want))
}

// equal holds that a call went well and gave what it always gave.
func equal[T any](k *checks, what string, got T, err error, want T) {
	if err != nil {
		k.report(what, err, want)
	} else if !reflect.DeepEqual(got, want) {
		k.report(what, got, want)
	}
}

// failure is what an error says that programs decide by.
type failure struct {
	Code                    mpreg.Code
	Message, Function, Node string
	Executed                mpreg.Executed
}

// fails holds that a call ended with an error. An empty message is any.
func (k *checks) fails(what string, err error, want failure) {
	var e *mpreg.Error
	if !errors.As(err, &e) || !errors.Is(err, want.Code) {
		k.report(what, err, want)
		return
	}
	got := failure{e.Code, e.Message, e.Function, e.Node, e.Executed}
	if want.Message == "" {
		got.Message = ""
	}
	if got != want {
		k.report(what, got, want)
	}
}
