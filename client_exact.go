package mpreg

import (
	"context"
	"maps"
	"reflect"

	"github.com/mpreg/mpreg/codec"
	"github.com/mpreg/mpreg/internal/gofunc"
	"github.com/mpreg/mpreg/internal/graphtype"
	"github.com/mpreg/mpreg/internal/hook"
	"github.com/mpreg/mpreg/internal/hook/mirrorhook"
	"github.com/mpreg/mpreg/internal/mirror"
	"github.com/mpreg/mpreg/internal/redact"
)

// exactCaller implements [hook.ExactCaller].
type exactCaller Client

// newExactCaller is [hook.NewExactCaller].
func newExactCaller(view any, headers map[string]string) hook.ExactCaller {
	c, _ := view.(*Client)
	c.call.exact = true
	// Both sides have the same Go types, so the forms in which the codecs differ cannot matter. CBOR is faster, and carries NaN.
	if c.call.codec == nil && !c.core.transport.HasCodec() {
		c.call.codec = codec.CBOR{}
	}
	if own := c.call.headers.Map(); len(own) == 0 {
		c.call.headers = redact.Hide(headers)
	} else if headers != nil {
		own = maps.Clone(own)
		maps.Copy(own, headers)
		c.call.headers = redact.Hide(own)
	}
	return (*exactCaller)(c)
}

// Call implements [hook.ExactCaller].
func (e *exactCaller) Call(ctx context.Context, fn string, args []any, out *mirrorhook.Viewed) error {
	c := (*Client)(e)
	if out == nil {
		_, err := c.Call(ctx, fn, args...)
		return err
	}
	return c.callInto(ctx, out, fn, args)
}

// Stream implements [hook.ExactCaller].
func (e *exactCaller) Stream(ctx context.Context, fn string, args []any, item reflect.Type, view *mirrorhook.View) hook.Items {
	return (*Client)(e).streamValues(ctx, fn, args, item, view)
}

// formOf returns the form in which the results of fn may arrive. A generated client has the right types in any case.
func (c *Client) formOf(fn string, fromExact bool) graphtype.Form {
	if c.call.exact {
		return graphtype.Form{}
	}
	return graphtype.Form{Method: mirror.MethodOf(fn, nil), FromExact: fromExact}
}

// decodeViewed is [Client.decodeResult] for a view.
func (c *Client) decodeViewed(v Value, out *mirrorhook.Viewed, fn string) error {
	if v.DecodeResult(out) == nil {
		return nil
	}
	m := reflect.New(out.View.Mirror)
	if err := c.decodeResult(v, m.Interface(), fn, fn, graphtype.Form{}); err != nil {
		return err
	}
	if err := out.View.FromMirror(out.Value, m.Elem()); err != nil {
		return newResultError(InvalidArgument, ExecutedYes, "cannot decode result: %v", err).at(fn, fn, "")
	}
	return nil
}

// streamValues is like [Stream] for items of type t, which are decoded through view unless that is nil. Each item is valid until
// yield returns.
func (c *Client) streamValues(ctx context.Context, fn string, args []any, t reflect.Type, view *mirrorhook.View) hook.Items {
	return func(yield func(reflect.Value, error) bool) {
		item := &mirrorhook.Viewed{View: view, Value: reflect.New(t).Elem()}
		out, sent := item.Value.Addr().Interface(), t
		if view != nil {
			out, sent = item, view.Mirror
		}
		exposed := gofunc.ExposesAddress(sent)
		form := c.formOf(fn, false)
		private := gofunc.DecodesPrivately(Value{}, out) // an item may come in JSON, whatever the codec
		for v, err := range c.stream(ctx, fn, args, private) {
			if err == nil {
				err = c.decodeResult(v, out, fn, fn, form)
			}
			if err != nil {
				yield(reflect.Zero(t), err)
				return
			}
			if !yield(item.Value, nil) {
				return
			}
			if item.With(gofunc.Renew(item.Value, exposed)); exposed && view == nil {
				out = item.Value.Addr().Interface()
			}
		}
	}
}
