package servicetest

import (
	"context"
	"errors"
	"math"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/exact"
	"github.com/mpreg/mpreg/internal/gofunc"
	"github.com/mpreg/mpreg/internal/testkit"
	"github.com/mpreg/mpreg/mpregtest"
)

// Goroutines share a client, and so its spare capacity.
func TestExactCallLeavesClientAlone(t *testing.T) {
	inBothLayouts(t, nil, func(ctx context.Context, t *testing.T) {
		client := make(LibraryClient, 0, 4)
		testkit.Must(t, client.Join(ctx, new(Member)))
		wantEqual(t, "the spare capacity", client[:4], make(LibraryClient, 4))
	})
}

// Other definitions use JSON if they have an any, and JSON has no infinity.
func TestExactCallWithAnyUsesCBOR(t *testing.T) {
	inBothLayouts(t, nil, func(ctx context.Context, t *testing.T) {
		notes := map[string]any{"limit": math.Inf(1), "whole": 1.0}
		for m, err := range (LibraryClient{}).Watch(ctx, Member{Notes: notes}) {
			testkit.Must(t, err)
			wantEqual(t, "the notes", m.Notes, notes)
			break
		}
	})
}

// These stand for generated code. The rule names a promoted field, which the mirror has only within Period.
type (
	Period  struct{ Start int }
	booking struct {
		Period
		End int `validate:"gtfield=Start"`
	}
	bookingMirror struct {
		Period struct{ Start int }
		End    int `validate:"gtfield=Start"`
	}
)

func TestRuleNeedNotFitTheMirror(t *testing.T) {
	const book = mpreg.Def[func(context.Context, bookingMirror) error]("book")
	register := func(s *mpreg.Server) error {
		return exact.Register(book, s, func(context.Context, booking) error { return nil }, nil)
	}
	inBothLayouts(t, register, func(ctx context.Context, t *testing.T) {
		testkit.Must(t, exact.Call(ctx, book, nil, []any{&booking{Period{1}, 2}}))
		wantText(t, exact.Call(ctx, book, nil, []any{&booking{Period{2}, 1}}), "gtfield")
	})
}

func TestTracerGetsCauseOfPanicAndCancellation(t *testing.T) {
	var panicked, canceled atomic.Bool
	trace := func(ctx context.Context, _ mpreg.Step) (context.Context, func(error)) {
		return ctx, func(err error) {
			if _, ok := errors.AsType[*gofunc.Panic](err); ok {
				panicked.Store(true)
			}
			if errors.Is(err, errUnregistered) {
				canceled.Store(true)
			}
		}
	}
	register := func(s *mpreg.Server) error {
		return exact.Register(LibraryJoin, s, func(ctx context.Context, m *Member) error {
			if m.Name == "panic" {
				panic("no members")
			}
			<-ctx.Done()
			return errUnregistered
		}, nil)
	}
	inBothLayouts(t, register, func(ctx context.Context, t *testing.T) {
		wantText(t, LibraryClient{}.Join(ctx, &Member{Name: "panic"}), "panicked")
		wantText(t, LibraryClient{mpreg.Timeout(time.Second)}.Join(ctx, new(Member)), "mpreg: ")
		synctest.Wait()
		wantEqual(t, "the causes", []bool{panicked.Swap(false), canceled.Swap(false)}, []bool{true, true})
	}, mpregtest.ServerOptions(func(int) []mpreg.ServerOption { return []mpreg.ServerOption{mpreg.WithTracer(trace)} }))
}

func TestViaYieldsToTheContext(t *testing.T) {
	name := func(name string) mpreg.CallOption { return mpreg.Header("client", name) }
	register := func(s *mpreg.Server) error {
		return errors.Join(
			exact.Register(LibraryMember, s, func(ctx context.Context, _ int) (*Member, error) {
				return &Member{Name: mpreg.InfoFromContext(ctx).Headers["client"]}, nil
			}, nil),
			exact.Register(ArchiveHashes, s, func(ctx context.Context, _ []*Member) (string, error) {
				m, err := LibraryClient{exact.Via(s.Client().With(name("node")))}.Member(context.WithoutCancel(ctx), 1)
				return m.Name, err
			}, nil))
	}
	inBothLayouts(t, register, func(ctx context.Context, t *testing.T) {
		base := mpreg.FromContext(ctx)
		via, user := exact.Via(base.With(name("via"))), mpreg.NewContext(ctx, base.With(name("user")))
		for _, c := range []struct {
			ctx    context.Context
			client LibraryClient
			want   string
		}{
			{t.Context(), LibraryClient{via}, "via"},
			{t.Context(), LibraryClient{exact.Via(base), via}, "via"},
			{t.Context(), LibraryClient{via, exact.Via(nil), exact.Local(nil), nil}, "via"},
			{mpreg.NewContext(user, nil), LibraryClient{via}, "via"},
			{user, LibraryClient{via}, "user"},
		} {
			m, err := c.client.Member(c.ctx, 1)
			testkit.Must(t, err)
			wantEqual(t, "the client", m.Name, c.want)
		}
		nested, err := ArchiveClient{}.Hashes(user, nil)
		wantEqual(t, "the client of a nested call", []any{nested, err}, []any{"user", nil})

		_, err = LibraryClient{exact.Via(nil)}.Member(t.Context(), 1)
		testkit.WantError(t, "no client", err, mpreg.Unavailable, mpreg.ExecutedNo)
	})
}

func TestMisplacedOptionsFailTheCall(t *testing.T) {
	inBothLayouts(t, nil, func(ctx context.Context, t *testing.T) {
		client := mpreg.FromContext(ctx)
		for _, opt := range []mpreg.CallOption{exact.Via(client), exact.BareErrors()} {
			view, request := client.With(opt), mpreg.NewRequest()
			LibraryMember.Add(request, 1)
			_, bound := LibraryMember.Bind(client, opt)(ctx, 1)
			_, ofView := LibraryClient{}.Member(mpreg.NewContext(ctx, view), 1)
			_, graph := view.Do(ctx, request)
			_, plain := BankClient{opt}.Echo(t.Context(), nil)
			for _, err := range []error{bound, ofView, graph, plain, lastError(view.Stream(ctx, string(LibraryWatch), nil))} {
				testkit.WantError(t, "a misplaced option", err, mpreg.InvalidArgument, mpreg.ExecutedNo)
				wantText(t, err, "mpreggen -exact")
			}
		}
	})
}

func TestLocalOf(t *testing.T) {
	client := BankClient{exact.Local(1), exact.Local(library{}), exact.Local(2), exact.Local(nil), exact.BareErrors(), nil}
	wantEqual(t, "the values", []any{exact.LocalOf[int](client), exact.LocalOf[Library](client)}, []any{2, library{}})
	defer func() { wantEqual(t, "the panic", recover(), "mpreg: the client has no exact.Local with a string") }()
	exact.LocalOf[string](client)
}
