package servicetest

import (
	"bytes"
	"context"
	"errors"
	"iter"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/codec"
	"github.com/mpreg/mpreg/internal/testkit"
)

// importMembers calls a method that assigns the IDs of 100 members.
func importMembers(ctx context.Context, client LibraryClient) ([]*Member, error) {
	members := make([]*Member, 100)
	for i := range members {
		members[i] = &Member{Name: strings.Repeat("a", 20), PasswordHash: strings.Repeat("b", 100)}
	}
	n, err := client.Import(ctx, members...)
	if err == nil && (n != 100 || members[0].ID != 1 || members[99].ID != 100) {
		err = errors.New("an ID is missing")
	}
	return members, err
}

func TestAssignedIDsComeBackWithoutTheArgument(t *testing.T) {
	var size atomic.Int64
	observer := mpreg.WithObserver(func(_ context.Context, e mpreg.Event) {
		if e.Function == string(LibraryImport) && e.Bytes > 0 {
			size.Store(int64(e.Bytes))
		}
	})
	inBothLayouts(t, nil, func(ctx context.Context, t *testing.T) {
		for _, c := range []codec.Codec{codec.CBOR{}, codec.JSON{}} {
			size.Store(0)
			_, err := importMembers(ctx, LibraryClient{mpreg.UseCodec(c)})
			if n := size.Load(); err != nil || n == 0 || n > 2000 {
				t.Errorf("%s: got %v and a result of %d bytes", c.Name(), err, n)
			}
		}
	}, onEachNode(observer))
}

func TestInterceptorsSeeThePlainResult(t *testing.T) {
	var seen atomic.Int64
	looking := func(next mpreg.Invoker) mpreg.Invoker {
		return func(ctx context.Context, inv *mpreg.Invocation) (mpreg.Value, error) {
			v, err := next(ctx, inv)
			var imported int
			if err == nil && inv.Function == string(LibraryImport) {
				testkit.Must(t, v.Decode(&imported))
				wantEqual(t, "the result", imported, 100)
				seen.Add(1)
			}
			return v, err
		}
	}
	call := func(client LibraryClient) func(context.Context, *testing.T) {
		return func(ctx context.Context, t *testing.T) {
			seen.Store(0)
			if _, err := importMembers(ctx, client); err != nil || seen.Load() == 0 {
				t.Errorf("got %v, and %d results", err, seen.Load())
			}
		}
	}
	inBothLayouts(t, nil, call(LibraryClient{mpreg.Intercept(looking)}))
	inBothLayouts(t, nil, call(nil), onEachNode(mpreg.WithInterceptors(looking)))
}

// The IDs would otherwise go to the wrong members.
func TestChangesToAListThatAnAuthorizerHasShortenedAreRejected(t *testing.T) {
	dropFirst := mpreg.WithAuthorizer(func(_ context.Context, inv *mpreg.Invocation) error {
		if inv.Function == string(LibraryImport) && len(inv.Args) == 100 {
			inv.Args = inv.Args[1:]
		}
		return nil
	})
	inBothLayouts(t, nil, func(ctx context.Context, t *testing.T) {
		members, err := importMembers(ctx, nil)
		testkit.WantError(t, "the call", err, mpreg.InvalidArgument, mpreg.ExecutedYes)
		if slices.ContainsFunc(members, func(m *Member) bool { return m.ID != 0 }) {
			t.Error("an ID was assigned")
		}
	}, onEachNode(dropFirst))
}

func TestItemThatCannotBeSentEndsAnInputStream(t *testing.T) {
	inBothLayouts(t, nil, func(ctx context.Context, t *testing.T) {
		_, err := LibraryClient{}.Count(ctx, membersOf(nil, Member{}, Member{Notes: map[string]any{"age": 36}}, Member{}))
		testkit.WantError(t, "the call", err, mpreg.InvalidArgument, mpreg.ExecutedYes)
		wantText(t, err, "an any holds")
	})
}

func TestStreamSendsItsArgumentsAsTheyWereGiven(t *testing.T) {
	inBothLayouts(t, nil, func(ctx context.Context, t *testing.T) {
		like := Member{Sponsor: &Member{Name: "ada"}}
		stream := LibraryClient{}.Watch(ctx, like)
		like.Sponsor.Name = "bob"
		for m, err := range stream {
			testkit.Must(t, err)
			wantEqual(t, "the name", m.Sponsor.Name, "ada")
			break
		}
	})
}

// These are two versions of a struct.
type (
	narrow struct {
		Name string
		ID   int8
	}
	wide struct {
		Name string
		ID   int
	}
)

func TestPatchThatDoesNotFitChangesNothing(t *testing.T) {
	provided := declare[func(context.Context, *wide) (int, error)]("save", "record*;result")
	called := declare[func(context.Context, *narrow) (int, error)]("save", "record*;result")
	register := func(s *mpreg.Server) error {
		return provided.Register(s, func(_ context.Context, w *wide) (int, error) {
			w.Name, w.ID = "ada", 1000
			return 1, nil
		}, nil)
	}
	inBothLayouts(t, register, func(ctx context.Context, t *testing.T) {
		arg, result := new(narrow), 0
		err := called.Call(ctx, nil, []any{&arg}, &result)
		wantText(t, err, "args[0]: ID: the provider reports a change that does not fit int8")
		wantEqual(t, "the argument and the result", []any{*arg, result}, []any{narrow{}, 0})
	})
}

// An inlineKey points into itself once it is decoded.
type inlineKey struct {
	inline [8]byte
	data   []byte
}

func (k inlineKey) MarshalBinary() ([]byte, error) { return k.data, nil }

func (k inlineKey) Equal(other inlineKey) bool { return bytes.Equal(k.data, other.data) }

func (k *inlineKey) UnmarshalBinary(data []byte) error {
	k.data = append(k.inline[:0], data...)
	return nil
}

func TestValuesThatPointIntoThemselvesOutliveTheCall(t *testing.T) {
	type stream = iter.Seq2[inlineKey, error]
	keep := declare[func(context.Context, inlineKey, stream) stream]("keep", "first-,rest-;result")
	keys := func(yield func(inlineKey, error) bool) {
		_ = yield(inlineKey{data: []byte("one")}, nil) && yield(inlineKey{data: []byte("two")}, nil)
	}
	var provided []inlineKey
	register := func(s *mpreg.Server) error {
		provided = nil
		return keep.Register(s, func(_ context.Context, first inlineKey, rest iter.Seq2[inlineKey, error]) iter.Seq2[inlineKey, error] {
			provided = append(provided, first)
			for k := range rest {
				provided = append(provided, k)
			}
			return keys
		}, nil)
	}
	inBothLayouts(t, register, func(ctx context.Context, t *testing.T) {
		first, rest := inlineKey{data: []byte("zero")}, iter.Seq2[inlineKey, error](keys)
		var items stream
		testkit.Must(t, keep.Call(ctx, nil, []any{&first, &rest}, &items))
		var kept []inlineKey
		for k, err := range items {
			testkit.Must(t, err)
			kept = append(kept, k)
		}
		var texts []string
		for _, k := range slices.Concat(provided, kept) {
			texts = append(texts, string(k.data))
		}
		wantEqual(t, "the keys", texts, []string{"zero", "one", "two", "one", "two"})
	})
}
