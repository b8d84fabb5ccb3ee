package mpreg

import (
	"context"
	"reflect"
	"slices"
	"strings"
	"sync/atomic"

	"github.com/mpreg/mpreg/codec"
	"github.com/mpreg/mpreg/internal/gofunc"
	"github.com/mpreg/mpreg/internal/hook/protohook"
	"github.com/mpreg/mpreg/internal/protoscan"
	"github.com/mpreg/mpreg/internal/rpcerr"
	"github.com/mpreg/mpreg/internal/wire"
	"github.com/mpreg/mpreg/internal/wire/cborext"
)

// Unless the application has chosen a codec, protobuf messages travel in the binary codec, which keeps their unknown and renamed
// fields. A worker needs field names, though, and so does a function that declares no messages. Its node rejects the call before
// anything runs, and the client repeats it by name.

// A messagePlan says how one attempt of a call sends its messages. A nil plan uses the client's codec for all values.
type messagePlan struct {
	byName bool
	inCBOR bool     // the client's codec is CBOR, so the binary codec changes no other part of a value
	types  []string // see [wire.Request.MessageTypes]

	// These say what nodes have responded. An interceptor may send the call several times, and may replace its error.
	rejected, ran atomic.Bool
}

// codecOf returns the codec for an argument or an input item, which is c unless that holds a message.
func (p *messagePlan) codecOf(x any, c codec.Codec) codec.Codec {
	if p != nil && (!p.byName && p.holdsMessage(x) || needsBinary(x)) {
		return cborext.BinaryCodec()
	}
	return c
}

// holdsMessage reports whether the type of x suits the binary codec, or x is encoded in that already.
func (p *messagePlan) holdsMessage(x any) bool {
	if v, ok := x.(Value); ok {
		return cborext.IsBinary(v.Codec())
	}
	return p.suitsBinary(gofunc.SentType(x))
}

func (p *messagePlan) suitsBinary(t reflect.Type) bool {
	return protoscan.Holds(t) && (p.inCBOR || protoscan.SuitsCBOR(t))
}

// record notes the outcome of sending r.
func (p *messagePlan) record(r *wire.Request, response *wire.Response, err error) {
	e, _ := rpcerr.Find(err)
	if err == nil {
		e = response.Error
	}
	switch {
	case e == nil || e.Executed != rpcerr.ExecutedNo || e.Command != "" && !r.IsSingleCall():
		p.ran.Store(true)
	case len(p.types) > 0 && protoscan.AsksForNames(e):
		p.rejected.Store(true)
	}
}

// needsBinary reports whether x may lose data in any other codec.
func needsBinary(x any) bool {
	if v, ok := x.(Value); ok {
		return cborext.IsBinary(v.Codec()) && protohook.Messages().CheckKnown(v.Bytes()) != nil
	}
	return protoscan.HasUnknown(gofunc.SentValue(x))
}

// resultCodec returns the codec in which a call asks for its result, or nil for that of the transport.
func (o *callOptions) resultCodec() codec.Codec {
	if o.messageResult && o.messages != nil && !o.messages.byName {
		return cborext.BinaryCodec()
	}
	return o.codec
}

// hasCodec reports whether the application has chosen the codec of c.
func (c *Client) hasCodec() bool {
	return c.call.codec != nil && !c.call.impliedCodec || c.core.transport.HasCodec()
}

func (c *Client) newMessagePlan() *messagePlan { return &messagePlan{inCBOR: c.call.impliedCodec} }

// returning returns the view of c for a call whose result or items are decoded into t, which may be nil.
func (c *Client) returning(t reflect.Type) *Client {
	if !c.newMessagePlan().suitsBinary(t) {
		return c
	}
	view := *c
	view.call.messageResult = true
	return &view
}

// needsMessagePlan reports whether a call must go through callWithMessages.
func (c *Client) needsMessagePlan(args []any) bool {
	if cborext.BinaryCodec() == nil || c.call.messages != nil || c.hasCodec() {
		return false
	}
	return c.call.messageResult || anyArgument(args, func(x any) bool {
		return c.newMessagePlan().holdsMessage(x) || needsBinary(x) || gofunc.IsIterator(x)
	})
}

// anyArgument reports whether a positional or keyword argument satisfies f.
func anyArgument(args []any, f func(any) bool) bool {
	for _, arg := range args {
		kwargs, isKwargs := arg.(Kwargs)
		for _, x := range kwargs {
			if f(x) {
				return true
			}
		}
		if !isKwargs && f(arg) {
			return true
		}
	}
	return false
}

// callWithMessages is callFunction for a call that may have messages.
func (c *Client) callWithMessages(ctx context.Context, fn string, args []any) (v Value, x *exchange, err error) {
	var types []string
	if c.call.messageResult || anyArgument(args, c.newMessagePlan().holdsMessage) {
		types = protoscan.AnyTypes
	}
	err = c.tryBinary(fn, types, func(view *Client) (err error) {
		c.core.release(x)
		v, x, err = view.callFunction(ctx, fn, args, false)
		return err
	})
	return v, x, err
}

// graphMessages returns the types of the messages in a graph that should be binary. needed reports whether a literal requires that.
func graphMessages(r *Request) (types []string, needed bool) {
	suits := true
	for _, cmd := range r.commands {
		names := protoscan.Names(cmd.signature)
		types = append(types, names...)
		// A graph cannot be repeated once it has begun, and a fallback would hide the failure of a node that lacks the types.
		suits = suits && cmd.signature != nil && cmd.fallback == nil && protoscan.SuitsCBOR(cmd.signature)
		needed = needed || anyArgument(cmd.args, needsBinary) || cmd.fallback != nil && needsBinary(cmd.fallback.value)
	}
	if !suits {
		return nil, needed
	}
	slices.Sort(types)
	return slices.DeleteFunc(slices.Compact(types), func(name string) bool { return name == "" }), needed
}

// doWithMessages is [Client.Do] for a client without a codec. All values of a graph share one codec, because a coordinator
// inserts results into arguments.
func (c *Client) doWithMessages(ctx context.Context, r *Request) (response *Response, err error) {
	types, needed := graphMessages(r)
	switch {
	case needed:
		return c.With(UseCodec(cborext.BinaryCodec())).do(ctx, r)
	case len(types) == 0:
		return c.do(ctx, r)
	}
	functions := make([]string, len(r.commands))
	for i, cmd := range r.commands {
		functions[i] = cmd.function
	}
	slices.Sort(functions)
	err = c.tryBinary("graph "+strings.Join(slices.Compact(functions), " "), types, func(view *Client) (err error) {
		if !view.call.messages.byName {
			view.call.codec = cborext.BinaryCodec()
		}
		response, err = view.do(ctx, r)
		return err
	})
	return response, err
}

// tryBinary calls attempt with a view that sends binary messages, and if a node rejects that, with one that sends them by name.
// key identifies calls that are alike.
func (c *Client) tryBinary(key string, types []string, attempt func(view *Client) error) error {
	fallbacks := &c.core.fallbacks
	if c.core.node != nil { // an in-process client may last for only one call
		fallbacks = &c.core.node.MessageFallbacks
	}
	view, plan := *c, c.newMessagePlan()
	view.call.messages = plan
	if plan.byName = len(types) == 0 || fallbacks.Has(key); plan.byName {
		return attempt(&view)
	}
	plan.types = types
	if err := attempt(&view); !plan.rejected.Load() || plan.ran.Load() {
		return err
	}
	again := *c
	again.call.messages = &messagePlan{byName: true}
	err := attempt(&again)
	if again.call.messages.ran.Load() { // otherwise the request may be invalid in any codec
		fallbacks.Add(key)
	}
	return err
}
