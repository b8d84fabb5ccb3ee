package servicetest

import (
	"context"
	"errors"
	"fmt"
	"math"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/exact"
	"github.com/mpreg/mpreg/internal/testkit"
	"github.com/mpreg/mpreg/mpregtest"
)

// Goroutines share a client, and so its spare capacity.
func TestCallLeavesClientAlone(t *testing.T) {
	inBothLayouts(t, nil, func(ctx context.Context, t *testing.T) {
		client := make(LibraryClient, 0, 4)
		testkit.Must(t, client.Join(ctx, new(Member)))
		wantEqual(t, "the spare capacity", client[:4], make(LibraryClient, 4))
	})
}

// Other definitions use JSON if they have an any, and JSON has no infinity.
func TestCallWithAnyUsesCBOR(t *testing.T) {
	inBothLayouts(t, nil, func(ctx context.Context, t *testing.T) {
		notes := map[string]any{"limit": math.Inf(1), "whole": 1.0}
		for m, err := range (LibraryClient{}).Watch(ctx, Member{Notes: notes}) {
			testkit.Must(t, err)
			wantEqual(t, "the notes", m.Notes, notes)
			break
		}
	})
}

// The rule names a promoted field.
type (
	Period  struct{ Start int }
	booking struct {
		Period
		End int `validate:"gtfield=Start"`
	}
)

func TestRuleMayNameAPromotedField(t *testing.T) {
	book := declare[func(context.Context, booking) error]("book", "booking;")
	register := func(s *mpreg.Server) error {
		return book.Register(s, func(context.Context, booking) error { return nil }, nil)
	}
	inBothLayouts(t, register, func(ctx context.Context, t *testing.T) {
		testkit.Must(t, book.Call(ctx, nil, []any{&booking{Period{1}, 2}}))
		wantText(t, book.Call(ctx, nil, []any{&booking{Period{2}, 1}}), "gtfield")
	})
}

func TestTracerGetsCauseOfPanicAndCancellation(t *testing.T) {
	var panicked, canceled atomic.Bool
	trace := func(ctx context.Context, _ mpreg.Step) (context.Context, func(error)) {
		return ctx, func(err error) {
			if e, ok := errors.AsType[*mpreg.Error](err); ok && strings.Contains(fmt.Sprintf("%+v", e.Unwrap()), "no members") {
				panicked.Store(true)
			}
			if errors.Is(err, errUnregistered) {
				canceled.Store(true)
			}
		}
	}
	register := func(s *mpreg.Server) error {
		return _LibraryJoin.Register(s, func(ctx context.Context, m *Member) error {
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
			_LibraryMember.Register(s, func(ctx context.Context, _ int) (*Member, error) {
				return &Member{Name: mpreg.InfoFromContext(ctx).Headers["client"]}, nil
			}, nil),
			_ArchiveHashes.Register(s, func(ctx context.Context, _ []*Member) (string, error) {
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
		for _, opt := range []mpreg.CallOption{exact.Via(client), exact.Only(client), exact.BareErrors()} {
			view, request := client.With(opt), mpreg.NewRequest()
			LibraryMember.Add(request, 1)
			_, bound := LibraryMember.Bind(client, opt)(ctx, 1)
			_, ofView := LibraryClient{}.Member(mpreg.NewContext(ctx, view), 1)
			_, graph := view.Do(ctx, request)
			for _, err := range []error{bound, ofView, graph, lastError(view.Stream(ctx, string(LibraryWatch), nil))} {
				testkit.WantError(t, "a misplaced option", err, mpreg.InvalidArgument, mpreg.ExecutedNo)
				wantText(t, err, "a client from mpreggen")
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

func TestViaAndOnlyWithTwoClusters(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cluster := func(name string) *mpregtest.Cluster {
			return mpregtest.NewCluster(t, 1, mpregtest.Setup(func(_ int, s *mpreg.Server) error {
				return RegisterBilling(s, billingFunc(func(context.Context) string { return name }))
			}))
		}
		home, away := cluster("home"), cluster("away")
		own, other := home.Node(0).Server().Client(), away.Client()
		check := func(ctx context.Context) {
			wantReceipt(ctx, t, BillingClient{}, "home")
			wantReceipt(ctx, t, BillingClient{exact.Via(own)}, "home")
			wantReceipt(ctx, t, BillingClient{exact.Only(own)}, "home")
			wantReceipt(ctx, t, BillingClient{exact.Only(other)}, "away")
			wantReceipt(ctx, t, BillingClient{exact.Via(own), exact.Only(other), exact.Via(nil), exact.BareErrors()}, "away")
			for _, client := range []BillingClient{{exact.Via(other)}, {exact.Only(own), exact.Via(other)}, {exact.Only(nil)}} {
				_, err := client.Charge(ctx, "ada", 1)
				testkit.WantError(t, "a call that could mean either cluster", err, mpreg.InvalidArgument, mpreg.ExecutedNo)
				wantText(t, err, "exact.Only")
			}
			wantText(t, lastError(ParcelsClient{exact.Via(other)}.Watch(ctx)), "exact.Only")
		}
		check(mpreg.NewContext(t.Context(), own))
		home.Node(0).Server().MustRegister("check", check)
		_, err := home.Client().Call(t.Context(), "check")
		testkit.Must(t, err)

		wantReceipt(t.Context(), t, BillingClient{exact.Only(other)}, "away")
		wantReceipt(mpreg.NewContext(t.Context(), other.With(mpreg.Timeout(time.Minute))), t, BillingClient{exact.Via(other)}, "away")
	})
}

func TestViaAndOnlyKeepTheUser(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := mpregtest.NewCluster(t, 1, withUsers)
		s := c.Node(0).Server()
		testkit.Must(t, RegisterBilling(s, billingFunc(func(ctx context.Context) string { return mpreg.InfoFromContext(ctx).Identity.Name })))
		check := func(ctx context.Context) {
			wantReceipt(ctx, t, BillingClient{exact.Via(s.Client())}, "ada")
			wantReceipt(ctx, t, BillingClient{exact.Only(s.Client())}, "ada")
		}
		check(mpreg.NewContext(t.Context(), clientFor(t, s, "ada")))
		s.MustRegister("check", check)
		_, err := c.Client(mpreg.WithToken(tokenOf("ada"))).Call(t.Context(), "check")
		testkit.Must(t, err)
	})
}
