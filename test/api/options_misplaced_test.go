package mpreg_test

import (
	"context"
	"testing"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/codec"
	"github.com/mpreg/mpreg/internal/testkit/nodetest"
)

func TestOptionsAreNoArguments(t *testing.T) {
	const echos mpreg.Def[func(context.Context, ...any) ([]any, error)] = "echos"
	s := nodetest.Serve(t, mpreg.Config{})
	ctx := t.Context()
	for _, client := range []*mpreg.Client{s.Client(), nodetest.Connect(t, s.URL(), mpreg.WithCodec(codec.CBOR{}))} {
		do := func(build func(*mpreg.Request)) error {
			r := mpreg.NewRequest()
			build(r)
			_, err := client.Do(ctx, r)
			return err
		}
		for _, c := range []struct {
			arg  any
			hint string
		}{
			{mpreg.Idempotent(), "Client.With"},
			{mpreg.IdempotentOption{}, "Client.With"},
			{new(mpreg.Idempotent()), "Client.With"},
			{[]mpreg.CallOption{}, "Client.With"},
			{[]any{1, mpreg.Idempotent()}, "contains a call option"},
			{map[string]any{"k": struct{ O mpreg.CallOption }{mpreg.Idempotent()}}, "contains a call option"},
			{[]any{mpreg.At("a")}, "contains a call option"},
			{mpreg.WithToken("t"), "NewClient or NewServer"},
			{mpreg.WithoutDiscovery(), "NewClient"},
			{mpreg.WithMount("ws://localhost"), "NewServer"},
			{mpreg.Doc(""), "Func"},
		} {
			errs := []error{
				do(func(r *mpreg.Request) { r.Add("echos", c.arg) }),
				do(func(r *mpreg.Request) { r.Add("echo", mpreg.Kwargs{"arg": c.arg}) }),
				do(func(r *mpreg.Request) { r.Add("echos").Optional(0, c.arg) }),
			}
			collect := func(_ any, err error) { errs = append(errs, err) }
			collect(client.Call(ctx, "echos", 1, c.arg))
			collect(mpreg.Call[any](ctx, client, "echo", mpreg.Kwargs{"arg": c.arg}))
			collect(echos.Bind(client)(ctx, c.arg))
			for item, err := range client.Stream(ctx, "echos", c.arg) {
				collect(item, err)
			}
			for reply, err := range client.CallAll(ctx, "echos", c.arg) {
				collect(reply, err)
			}
			for _, err := range errs {
				wantErrorText(t, err, c.hint)
			}
		}
	}
}
