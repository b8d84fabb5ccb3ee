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
