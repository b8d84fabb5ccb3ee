package servicetest

import (
	"context"
	"errors"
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

func TestInterceptorsSeeTheChangedArgument(t *testing.T) {
	var seen atomic.Int64
	looking := func(next mpreg.Invoker) mpreg.Invoker {
		return func(ctx context.Context, inv *mpreg.Invocation) (mpreg.Value, error) {
			v, err := next(ctx, inv)
			var output LibraryImportOutput
			if err == nil && inv.Function == string(LibraryImport) {
				testkit.Must(t, v.Decode(&output))
				wantEqual(t, "the output", []any{len(output.Arg1), output.Changed[99]}, []any{100, []string{"1", "99", "*", "id"}})
				seen.Add(1)
			}
			return v, err
		}
	}
	call := func(client LibraryClient) func(context.Context, *testing.T) {
		return func(ctx context.Context, t *testing.T) {
			seen.Store(0)
			if _, err := importMembers(ctx, client); err != nil || seen.Load() == 0 {
				t.Errorf("got %v, and %d outputs", err, seen.Load())
			}
		}
	}
	inBothLayouts(t, nil, call(LibraryClient{mpreg.Intercept(looking)}))
	inBothLayouts(t, nil, call(nil), onEachNode(mpreg.WithInterceptors(looking)))
}

// The IDs would otherwise go to the wrong members.
func TestChangesToAListThatAnAuthorizerHasShortenedAreRejected(t *testing.T) {
	dropFirst := mpreg.WithAuthorizer(func(_ context.Context, inv *mpreg.Invocation) (err error) {
		var members []mpreg.Value
		if inv.Function == string(LibraryImport) && inv.Args[0].Decode(&members) == nil {
			inv.Args[0], err = codec.Encode(codec.CBOR{}, members[1:])
		}
		return err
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
		testkit.WantError(t, "the call", err, mpreg.Canceled, mpreg.ExecutedYes)
		wantText(t, err, "an any holds the type int")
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
