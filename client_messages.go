package mpreg

import (
	"context"
	"reflect"
	"slices"
	"strings"

	"github.com/mpreg/mpreg/codec"
	"github.com/mpreg/mpreg/internal/gofunc"
	"github.com/mpreg/mpreg/internal/hook/protohook"
	"github.com/mpreg/mpreg/internal/protoscan"
	"github.com/mpreg/mpreg/internal/rpcerr"
	"github.com/mpreg/mpreg/internal/wire"
	"github.com/mpreg/mpreg/internal/wire/cborext"
)

// Unless the application has chosen a codec, protobuf messages travel in the binary codec, which keeps their unknown and renamed
// fields. A worker needs field names, though, and a node may lack the codec or the types. Such a node rejects the call before
// anything runs, and the client repeats it at the next [protoscan.Level].

// A messagePlan says how one attempt of a call sends its messages. A nil plan uses the client's codec for all values.
type messagePlan struct {
	level protoscan.Level
	types []string // see [wire.Request.MessageTypes]
	began bool     // a command of a graph has failed, so others may have run
}

// codecOf returns the codec for an argument or an input item, which is c unless that holds a message.
func (p *messagePlan) codecOf(x any, c codec.Codec) codec.Codec {
	if p != nil && (p.level == protoscan.AllBinary && holdsMessage(x) || needsBinary(x)) {
		return cborext.BinaryCodec()
	}
	return c
}

// holdsMessage reports whether the type of x declares a message, or x is encoded in the binary codec already.
func holdsMessage(x any) bool {
	if v, ok := x.(Value); ok {
		return cborext.IsBinary(v.Codec())
	}
	return protoscan.Holds(gofunc.SentType(x))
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
	if o.messageResult && o.messages != nil && o.messages.level != protoscan.NoneBinary {
		return cborext.BinaryCodec()
	}
	return o.codec
}

// hasCodec reports whether the application has chosen the codec of c.
func (c *Client) hasCodec() bool {
	return c.call.codec != nil && !c.call.impliedCodec || c.core.transport.HasCodec()
}

// returning returns the view of c for a call whose result or items are decoded into t, which may be nil.
func (c *Client) returning(t reflect.Type) *Client {
	if !protoscan.Holds(t) {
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
		return holdsMessage(x) || needsBinary(x) || gofunc.IsIterator(x)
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
	if i := slices.IndexFunc(args, gofunc.IsIterator); i >= 0 {
		types = protoscan.Names(gofunc.SentType(args[i]))
	}
	err = c.tryLevels(fn, types, func(view *Client) (err error) {
		c.core.release(x)
		v, x, err = view.callFunction(ctx, fn, args, false)
		return err
	})
	return v, x, err
}

// graphMessages returns the types of the messages in a graph whose commands all have definitions. needed reports whether
// a literal requires the binary codec.
func graphMessages(r *Request) (types []string, needed bool) {
	allTyped := true
	for _, cmd := range r.commands {
		types = append(types, protoscan.Names(cmd.signature)...)
		allTyped = allTyped && cmd.signature != nil
		needed = needed || anyArgument(cmd.args, needsBinary) || cmd.fallback != nil && needsBinary(cmd.fallback.value)
	}
	if !allTyped { // a worker may run the others, and a graph cannot be repeated once it has begun
		return nil, needed
	}
	slices.Sort(types)
	return slices.Compact(types), needed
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
	err = c.tryLevels(strings.Join(types, " ")+" in a graph", types, func(view *Client) (err error) {
		if view.call.messages.level == protoscan.AllBinary {
			view.call.codec = cborext.BinaryCodec()
		}
		response, err = view.do(ctx, r)
		if e, ok := rpcerr.Find(err); ok && e.Command != "" && (len(r.commands) > 1 || e.Details[rpcerr.DetailPartial] == true) {
			view.call.messages.began = true
		}
		return err
	})
	return response, err
}

// tryLevels calls attempt with a view for each level, until a node accepts that. key identifies calls that are alike.
func (c *Client) tryLevels(key string, types []string, attempt func(view *Client) error) error {
	levels := &c.core.levels
	if c.core.node != nil { // an in-process client may last for only one call
		levels = &c.core.node.MessageLevels
	}
	first := levels.Get(key)
	for level := first; ; level++ {
		view, plan := *c, &messagePlan{level: level}
		if level == protoscan.AllBinary && len(types) > 0 {
			plan.types = slices.DeleteFunc(slices.Clone(types), func(name string) bool { return name == "" })
		}
		view.call.messages = plan
		err := attempt(&view)
		rejected := plan.wasRejected(err)
		if !rejected && level != first {
			levels.Set(key, level)
		}
		if !rejected || level == protoscan.NoneBinary {
			return err
		}
	}
}

// wasRejected reports whether err says that nothing has run, because a node cannot take the binary messages.
func (p *messagePlan) wasRejected(err error) bool {
	e, ok := rpcerr.Find(err)
	if !ok || e.Executed != rpcerr.ExecutedNo || p.began {
		return false
	}
	cannotCheckTypes := len(p.types) > 0 && e.Code == rpcerr.InvalidRequest // the previous release
	return cannotCheckTypes || e.Code == rpcerr.InvalidArgument && wire.LacksDecoder(e)
}
