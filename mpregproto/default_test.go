package mpregproto_test

import (
	"context"
	"errors"
	"iter"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/internal/testkit"
	"github.com/mpreg/mpreg/internal/testkit/evolvepb/newpb"
	"github.com/mpreg/mpreg/internal/testkit/evolvepb/oldpb"
	"github.com/mpreg/mpreg/internal/testkit/nodetest"
	"github.com/mpreg/mpreg/internal/testkit/shoppb"
	"github.com/mpreg/mpreg/mpregtest"
)

// loaded returns a message as a program has it that lacks its field "note".
func loaded() *oldpb.Added {
	m := new(oldpb.Added)
	must(0, proto.Unmarshal(must(proto.Marshal(&newpb.Added{Id: 1, Note: "kept"})), m))
	return m
}

func first[T any](items iter.Seq2[T, error]) (item T) {
	for item, err := range items {
		return must(item, err)
	}
	return item
}

func TestMessagesKeepTheirFieldsByDefault(t *testing.T) {
	type holder struct{ Messages []*newpb.Added }
	const (
		load mpreg.Def[func(context.Context) (*oldpb.Added, error)]                   = "load"
		note mpreg.Def[func(context.Context, *oldpb.Added) (string, error)]           = "note"
		list mpreg.Def[func(context.Context) (iter.Seq2[*oldpb.Added, error], error)] = "list"
	)
	synctest.Test(t, func(t *testing.T) {
		cluster := mpregtest.NewCluster(t, 2)
		s := cluster.Node(0).Server()
		s.MustRegister("load", loaded)
		s.MustRegister("note", (*newpb.Added).GetNote)
		s.MustRegister("held", func(h holder) string { return h.Messages[0].GetNote() })
		s.MustRegister("customer", (*newpb.Renamed).GetCustomer)
		s.MustRegister("renamed", func() *newpb.Renamed { return &newpb.Renamed{Customer: "kept"} })
		s.MustRegister("list", func() iter.Seq2[*oldpb.Added, error] {
			return func(yield func(*oldpb.Added, error) bool) { yield(loaded(), nil) }
		})
		s.MustRegister("input", func(in iter.Seq2[*newpb.Added, error]) string { return first(in).GetNote() })
		s.MustRegister("renamed input", func(in iter.Seq2[*newpb.Renamed, error]) string { return first(in).GetCustomer() })
		s.MustRegister("forward", func(ctx context.Context, v mpreg.Value) (string, error) {
			return mpreg.Call[string](ctx, mpreg.FromContext(ctx), "note", v)
		})
		cluster.WaitConverged()
		for _, c := range []*mpreg.Client{s.Client(), cluster.Node(1).Client()} {
			ctx := t.Context()
			text := func(fn string, args ...any) string { return must(mpreg.Call[string](ctx, c, fn, args...)) }
			inGraph := func(build func(*mpreg.Request) *mpreg.Command) string {
				r := mpreg.NewRequest()
				last := build(r)
				return must(mpreg.Get[string](must(c.Do(ctx, r)), last))
			}
			for path, got := range map[string]string{
				"argument":           text("note", loaded()),
				"definition":         must(note.Bind(c)(ctx, loaded())),
				"in a struct":        text("held", struct{ Messages []*oldpb.Added }{[]*oldpb.Added{loaded()}}),
				"in an interface":    text("held", map[string]any{"Messages": []any{loaded()}}),
				"keyword":            text("held", mpreg.Kwargs{"Messages": []*oldpb.Added{loaded()}}),
				"forwarded":          text("forward", loaded()),
				"input":              text("input", slices.Values([]*oldpb.Added{loaded()})),
				"untyped input":      text("input", slices.Values([]any{loaded()})),
				"renamed argument":   text("customer", &oldpb.Renamed{User: "kept"}),
				"renamed input":      text("renamed input", slices.Values([]*oldpb.Renamed{{User: "kept"}})),
				"renamed result":     must(mpreg.Call[*oldpb.Renamed](ctx, c, "renamed")).GetUser(),
				"result":             must(mpreg.Call[*newpb.Added](ctx, c, "load")).GetNote(),
				"item":               first(mpreg.Stream[*newpb.Added](ctx, c, "list")).GetNote(),
				"definition's item":  text("note", first(must(list.Bind(c)(ctx)))),
				"reply":              first(mpreg.CallAll[*newpb.Added](ctx, c, "load")).Value.GetNote(),
				"graph's literal":    inGraph(func(r *mpreg.Request) *mpreg.Command { return r.Add("note", loaded()) }),
				"graph's references": inGraph(func(r *mpreg.Request) *mpreg.Command { return note.Add(r, load.Add(r)) }),
			} {
				if got != "kept" {
					t.Errorf("%s: got %q, want %q", path, got, "kept")
				}
			}
		}
	})
}

// TestOtherValuesKeepTheirCodec checks that a message changes neither the other arguments nor an undecoded result.
func TestOtherValuesKeepTheirCodec(t *testing.T) {
	s := nodetest.Serve(t, mpreg.Config{})
	s.MustRegister("codec", func(_ *oldpb.Added, other mpreg.Value) string { return other.Codec().Name() })
	if got := must(s.Client().Call(t.Context(), "codec", loaded(), 1)).Bytes(); string(got) != `"json"` {
		t.Errorf(`got %q, want "json" in JSON`, got)
	}
	s.MustRegister("next day", func(at time.Time) time.Time { return at.Add(24 * time.Hour) })
	if got, err := mpreg.Call[*timestamppb.Timestamp](t.Context(), s.Client(), "next day", new(timestamppb.Timestamp)); got.GetSeconds() != 86400 {
		t.Errorf("a function of plain Go types: got %v, %v, want 86400 seconds", got, err)
	}
}

func TestWorkerGetsNoMessageWithUnknownFields(t *testing.T) {
	s := nodetest.Serve(t, mpreg.Config{})
	w := testkit.RegisterWorker(t, s.URL(), `{"fun":"save"}`)
	item := new(shoppb.Item)
	item.ProtoReflect().SetUnknown([]byte{0xf8, 0x06, 7})
	for _, m := range []proto.Message{loaded(), &shoppb.Order{Items: []*shoppb.Item{item}}} {
		_, err := s.Client().Call(t.Context(), "save", m)
		if !errors.Is(err, mpreg.InvalidArgument) || nodetest.AsError(t, err).Executed != mpreg.ExecutedNo {
			t.Errorf("%T: got %v, want invalid_argument, not executed", m, err)
		}
	}
	done := make(chan error)
	go func() { _, err := s.Client().Call(t.Context(), "save", &oldpb.Added{Id: 1}); done <- err }()
	call := w.NextCall()
	w.Respond(call, "null")
	if err := <-done; err != nil || string(call.Args[0]) != `{"id":1}` {
		t.Errorf(`a message without unknown fields: got %s, %v, want {"id":1}`, call.Args[0], err)
	}
}
