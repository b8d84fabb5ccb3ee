package releasetest_test

import (
	"context"
	"errors"
	"iter"
	"slices"
	"strings"
	"testing"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/internal/testkit"
	"github.com/mpreg/mpreg/internal/testkit/evolvepb/oldpb"
	"github.com/mpreg/mpreg/internal/testkit/nodetest"
	_ "github.com/mpreg/mpreg/mpregproto"
)

// TestMessagesWithoutTheirTypes checks that messages pass through "mpreg serve" of both versions, which lacks their types.
func TestMessagesWithoutTheirTypes(t *testing.T) {
	const (
		load mpreg.Def[func(context.Context, *oldpb.Added) (*oldpb.Added, error)] = "save"
		echo mpreg.Def[func(context.Context, int32) (int32, error)]               = "echo"
	)
	withRelease(t, func(t *testing.T, old, today *version) {
		for name, v := range map[string]*version{"old-1": old, "new-1": today} {
			n := serveCommand(t, v, name)
			w := testkit.RegisterWorker(t, n.url, `{"fun":"save"},{"fun":"upload","input":{"position":0}}`)
			ctx, c, message := t.Context(), nodetest.Connect(t, n.url), &oldpb.Added{Id: 7}
			done := make(chan error, 1)
			want := func(what string, id int32, err error) {
				if err == nil && id != 7 {
					t.Errorf("%s, %s: got the ID %d, want 7", name, what, id)
				}
				done <- err
			}
			mirror := func() {
				call := w.NextCall()
				w.Respond(call, string(call.Args[0]))
				testkit.Must(t, <-done)
			}

			go func() { got, err := load.Bind(c)(ctx, message); want("call", got.GetId(), err) }()
			mirror()

			go func() {
				r := mpreg.NewRequest()
				last := echo.Add(r, load.Add(r, message).Field("id"))
				response, err := c.Do(ctx, r)
				var id int32
				if err == nil {
					id, err = mpreg.Get[int32](response, last)
				}
				want("graph", id, err)
			}()
			mirror()

			go func() { _, err := c.Call(ctx, "upload", slices.Values([]*oldpb.Added{message})); done <- err }()
			call := w.NextCall()
			w.Send(`{"role":"pull","u":"` + call.U + `","bytes":16384}`)
			if item := w.Next(); !strings.Contains(item, `{"id":7}`) {
				t.Errorf("%s: the worker got %s, want the item by name", name, item)
			}
			w.Respond(call, "null")
			testkit.Must(t, <-done)

			message.ProtoReflect().SetUnknown([]byte{0x78, 1})
			if _, err := load.Bind(c)(ctx, message); !errors.Is(err, mpreg.InvalidArgument) {
				t.Errorf("%s, unknown field: got %v, want invalid_argument", name, err)
			}
		}
	})
}

// TestStreamOpensWithoutAnEvent checks streams of providers that do not report when their function has returned: a node of the
// release, and a worker.
func TestStreamOpensWithoutAnEvent(t *testing.T) {
	type items = iter.Seq2[int, error]
	withRelease(t, func(t *testing.T, old, today *version) {
		released := serve(t, old, "old-1", settings{})
		current := serve(t, today, "new-1", settings{peers: []*node{released}})
		current.awaitRoutes(released)
		for _, entry := range []*node{released, current} {
			c := nodetest.Connect(t, entry.url, mpreg.At("old-1"))
			counted, err := mpreg.Def[func(context.Context, int) (items, error)]("count").Bind(c)(t.Context(), 3)
			testkit.Must(t, err)
			var got []int
			for n, err := range counted {
				testkit.Must(t, err)
				got = append(got, n)
			}
			if len(got) != 3 || !slices.IsSorted(got) {
				t.Errorf("through %s: got %v, want 3 items in order", entry.name, got)
			}
			if _, err := mpreg.Def[func(context.Context) (items, error)]("coded").Bind(c)(t.Context()); !errors.Is(err, mpreg.Code(2001)) {
				t.Errorf("through %s: got %v, want code 2001", entry.name, err)
			}
			_, err = mpreg.Def[func(context.Context, string) (items, error)]("wait").Bind(c)(t.Context(), entry.name)
			testkit.Must(t, err)
		}

		w := testkit.RegisterWorker(t, current.url, `{"fun":"slow"}`)
		slow, err := mpreg.Def[func(context.Context) (items, error)]("slow").Bind(nodetest.Connect(t, current.url))(t.Context())
		testkit.Must(t, err)
		w.SendItem(w.NextCall(), "7")
		next, stop := iter.Pull2(slow)
		defer stop()
		if n, err, _ := next(); n != 7 || err != nil {
			t.Errorf("the worker's item: got %d, %v, want 7", n, err)
		}
	})
}
