package servicetest

import (
	"context"
	"encoding/base64"
	"errors"
	"iter"
	"testing"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/internal/testkit"
	"github.com/mpreg/mpreg/mpregtest"
)

// outputDetail is part of the protocol between releases of generated code.
const outputDetail = "mpreg_output"

func TestDamagedOutputOfFailedCallIsReported(t *testing.T) {
	details := []string{"not base64", "", base64.RawStdEncoding.EncodeToString(make([]byte, 40))}
	register := func(s *mpreg.Server) error {
		return s.Register(string(BillingCharge), func(_ string, i int) error {
			return &mpreg.Error{Code: 2101, Message: "full", Details: map[string]any{outputDetail: details[i]}}
		})
	}
	inBothLayouts(t, register, func(ctx context.Context, t *testing.T) {
		for i := range details {
			_, err := BillingClient{}.Charge(ctx, "ada", Money(i))
			wantText(t, err, "changes to arguments are lost")
			wantEqual(t, "the method's own error", errors.Is(err, errFull), true)
		}
	})
}

func TestArgumentThatCannotBeDecodedDoesNotReachTheMethod(t *testing.T) {
	open := declare[func(context.Context, Stage) error]("open", "stage;")
	crawl := declare[func(context.Context, Stage) iter.Seq2[int, error]]("crawl", "stage;result")
	ran := func(stage Stage) { t.Errorf("a method ran with the stage %d", stage) }
	register := func(s *mpreg.Server) error {
		return errors.Join(
			open.Register(s, func(_ context.Context, stage Stage) error { ran(stage); return nil }, nil),
			crawl.Register(s, func(_ context.Context, stage Stage) iter.Seq2[int, error] { ran(stage); return nil }, nil))
	}
	inBothLayouts(t, register, func(ctx context.Context, t *testing.T) {
		client := mpreg.FromContext(ctx)
		_, ofCall := client.Call(ctx, "open", "lost")
		for _, err := range []error{ofCall, lastError(client.Stream(ctx, "crawl", "lost"))} {
			testkit.WantError(t, "an invalid stage", err, mpreg.InvalidArgument, mpreg.ExecutedNo)
			wantText(t, err, "cannot decode args[0]")
		}
	})
}

func lastError[T any](stream iter.Seq2[T, error]) (last error) {
	for _, err := range stream {
		last = err
	}
	return last
}

// An empty stream would look like success.
func TestStreamYieldsTheErrorOfItsArgument(t *testing.T) {
	inBothLayouts(t, nil, func(ctx context.Context, t *testing.T) {
		err := lastError(LibraryClient{}.Watch(ctx, Member{Card: Card{"4111111111111111"}}))
		testkit.WantError(t, "a masked card", err, mpreg.InvalidArgument, mpreg.ExecutedNo)
	})
}

// A handle fails to encode itself once it is open.
type handle struct{ open *bool }

func (h handle) MarshalText() ([]byte, error) {
	if h.open != nil {
		return nil, errors.New("the handle is open")
	}
	return nil, nil
}

func (*handle) UnmarshalText([]byte) error { return nil }

func TestResultThatCannotBeSentIsReported(t *testing.T) {
	type result struct {
		Any    any
		Handle handle
	}
	get := declare[func(context.Context, bool) (result, error)]("get", "fail;result")
	register := func(s *mpreg.Server) error {
		return get.Register(s, func(_ context.Context, fail bool) (result, error) {
			if fail {
				return result{Handle: handle{new(true)}}, errFull
			}
			return result{Any: 1}, nil
		}, nil)
	}
	inBothLayouts(t, register, func(ctx context.Context, t *testing.T) {
		call := func(fail bool) error { return get.Call(ctx, nil, []any{&fail}, new(result)) }
		testkit.WantError(t, "an int in an any", call(false), mpreg.Internal, mpreg.ExecutedYes)
		wantText(t, call(true), "the handle is open")
	})
}

// Such a client would take the plain result for an empty output.
func TestClientOfAnEarlierGeneratorIsRefused(t *testing.T) {
	inBothLayouts(t, nil, func(ctx context.Context, t *testing.T) {
		for _, header := range []string{"mpreg.call.output", "mpreg.call.bare"} {
			_, err := mpreg.FromContext(ctx).With(mpreg.Header(header, "1")).Call(ctx, string(LibraryMember), 1)
			testkit.WantError(t, header, err, mpreg.InvalidArgument, mpreg.ExecutedNo)
			wantText(t, err, "docs/UPGRADING.md")
		}
	})
}

func TestErrorsOfInterceptors(t *testing.T) {
	var replayed error
	replay := func(next mpreg.Invoker) mpreg.Invoker {
		return func(ctx context.Context, inv *mpreg.Invocation) (mpreg.Value, error) {
			if replayed == nil {
				_, replayed = next(ctx, inv)
			}
			return mpreg.Value{}, replayed
		}
	}
	inBothLayouts(t, nil, func(ctx context.Context, t *testing.T) {
		replayed = nil
		for range 2 { // the first caller must leave the shared error alone
			_, total, err := LibraryClient{}.Members(ctx, 1)
			wantEqual(t, "a replayed failure", []any{total, errors.Is(err, errFull)}, []any{3, true})
		}
		replayed = errUnregistered
		if _, _, err := (LibraryClient{}).Members(ctx, 1); !errors.Is(err, errUnregistered) {
			t.Errorf("got %v, want the interceptor's own error", err)
		}
	}, mpregtest.ServerOptions(func(int) []mpreg.ServerOption { return []mpreg.ServerOption{mpreg.Intercept(replay)} }))
}
