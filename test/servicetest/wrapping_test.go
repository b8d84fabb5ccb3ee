package servicetest

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/mpregtest"
)

// mapErrors returns an interceptor that replaces each error.
func mapErrors(replace func(error) error) mpreg.Interceptor {
	return func(next mpreg.Invoker) mpreg.Invoker {
		return func(ctx context.Context, inv *mpreg.Invocation) (mpreg.Value, error) {
			v, err := next(ctx, inv)
			if err != nil {
				err = replace(err)
			}
			return v, err
		}
	}
}

func onEachNode(opts ...mpreg.ServerOption) mpregtest.Option {
	return mpregtest.ServerOptions(func(int) []mpreg.ServerOption { return opts })
}

func withCode(err error) error { return mpreg.Errorf(mpreg.NotFound, "%w", err) }

var errOfAnotherCall = &mpreg.Error{Code: mpreg.Unavailable, Message: "down", Function: "audit", Node: "elsewhere"}

var wrappers = map[string]func(error) error{
	"mpreg.Errorf":       withCode,
	"fmt.Errorf":         func(err error) error { return fmt.Errorf("intercepted: %w", err) },
	"two operands":       func(err error) error { return mpreg.Errorf(2999, "%w: %w", errUnregistered, err) },
	"after a code":       func(err error) error { return errors.Join(mpreg.NotFound, err) },
	"after an Error":     func(err error) error { return errors.Join(mpreg.Errorf(mpreg.NotFound, "first"), err) },
	"after another call": func(err error) error { return errors.Join(errOfAnotherCall, err) },
	"own details": func(err error) error {
		e := mpreg.Errorf(mpreg.NotFound, "%w", err)
		e.Details = map[string]any{"tenant": "north"}
		return e
	},
}

func TestOutputSurvivesWrapping(t *testing.T) {
	for name, wrap := range wrappers {
		once, other := mapErrors(wrap), mapErrors(withCode)
		for side, opts := range map[string][]mpreg.ServerOption{
			"provider": {mpreg.WithInterceptors(once)},
			"caller":   {mpreg.Intercept(once)},
			"several":  {mpreg.WithInterceptors(once, other, mapErrors(wrap)), mpreg.Intercept(once, other, mapErrors(wrap))},
		} {
			t.Run(name+"/"+side, func(t *testing.T) { inBothLayouts(t, nil, wantOutputs, onEachNode(opts...)) })
		}
	}
}

func wantOutputs(ctx context.Context, t *testing.T) {
	members, total, err := LibraryClient{}.Members(ctx, 1)
	wantEqual(t, "results", []any{members, total, errors.Is(err, errFull)}, []any{[]*Member{{ID: 1, PasswordHash: hash}}, 3, true})
	for _, name := range []string{"full", "nested", "unregistered"} {
		m := &Member{Name: name}
		err := LibraryClient{}.Join(ctx, m)
		wantEqual(t, name, []any{m.ID, m.Name, errors.Is(err, errFull)}, []any{7, name, name != "unregistered"})
	}
}

// The copy still wraps the method's error.
func TestOutputSurvivesNewDetails(t *testing.T) {
	newDetails := func(err error) error {
		e, _ := errors.AsType[*mpreg.Error](err)
		clone := *e
		clone.Details = map[string]any{"tenant": "north"}
		return &clone
	}
	inBothLayouts(t, nil, wantOutputs, onEachNode(mpreg.WithInterceptors(mapErrors(newDetails))))
}

func TestOutputIsDroppedWithItsError(t *testing.T) {
	redact := mapErrors(func(err error) error { return mpreg.Errorf(mpreg.NotFound, "%v", err) })
	for _, opt := range []mpreg.ServerOption{mpreg.WithInterceptors(redact), mpreg.Intercept(redact)} {
		inBothLayouts(t, nil, func(ctx context.Context, t *testing.T) {
			_, total, err := LibraryClient{}.Members(ctx, 1)
			wantEqual(t, "the result and the code", []any{total, errors.Is(err, mpreg.NotFound)}, []any{0, true})
		}, onEachNode(opt))
	}
}

var outer = declare[func(context.Context, int) ([]*Wallet, error)]("outer", "limit;result")

// Both outputs have a list as "result", and the same key, so a mix-up would go unnoticed.
func TestOutputOfNestedCallStaysWithItsCaller(t *testing.T) {
	register := func(s *mpreg.Server) error {
		return errors.Join(registerLibrary(s), outer.Register(s, func(ctx context.Context, limit int) ([]*Wallet, error) {
			_, _, err := LibraryClient{}.Members(ctx, limit)
			return nil, err
		}, nil))
	}
	for name, wrap := range wrappers {
		t.Run(name, func(t *testing.T) {
			inBothLayouts(t, register, func(ctx context.Context, t *testing.T) {
				var wallets []*Wallet
				err := outer.Call(ctx, nil, []any{new(1)}, &wallets)
				wantEqual(t, "the result and the error", []any{len(wallets), errors.Is(err, errFull)}, []any{0, true})
				_, err = mpreg.FromContext(ctx).Call(ctx, "outer", 1)
				for ; err != nil; err = errors.Unwrap(err) {
					if text := fmt.Sprintf("%#v", err); strings.Contains(text, outputDetail) {
						t.Errorf("another caller got %s", text)
					}
				}
			}, onEachNode(mpreg.WithInterceptors(mapErrors(wrap)), mpreg.Intercept(mapErrors(wrap))))
		})
	}
}

func TestOutputOfInterceptorsOwnCallIsIgnored(t *testing.T) {
	register := func(s *mpreg.Server) error {
		return errors.Join(registerLibrary(s), outer.Register(s, func(context.Context, int) ([]*Wallet, error) {
			return nil, errFull
		}, nil))
	}
	audit := func(next mpreg.Invoker) mpreg.Invoker {
		return func(ctx context.Context, inv *mpreg.Invocation) (mpreg.Value, error) {
			v, err := next(ctx, inv)
			if inv.Function == "outer" {
				_, _, own := LibraryClient{mpreg.Intercept(mapErrors(withCode))}.Members(ctx, 1)
				err = errors.Join(err, own)
			}
			return v, err
		}
	}
	for _, opt := range []mpreg.ServerOption{mpreg.WithInterceptors(audit), mpreg.Intercept(audit)} {
		inBothLayouts(t, register, func(ctx context.Context, t *testing.T) {
			var wallets []*Wallet
			err := outer.Call(ctx, nil, []any{new(1)}, &wallets)
			wantEqual(t, "the result and the error", []any{len(wallets), errors.Is(err, errFull)}, []any{0, true})
		}, onEachNode(opt))
	}
}

// A label is sent through its text methods.
type label struct{ text string }

func (l label) MarshalText() ([]byte, error) { return []byte(l.text), nil }

func (l *label) UnmarshalText(text []byte) error {
	l.text = string(text)
	return nil
}

func TestInvalidTextBesideErrorIsReported(t *testing.T) {
	const latin1 = "caf\xe9"
	testTextBesideError(t, latin1, false)
	testTextBesideError(t, []string{latin1}, false)
	testTextBesideError(t, map[string]int{latin1: 1}, false)
	testTextBesideError(t, map[string]any{"word": []any{latin1}}, false)
	testTextBesideError(t, label{latin1}, false)
	testTextBesideError(t, map[label]int{{latin1}: 1}, false)

	testTextBesideError(t, "café \ufffd", true)
	testTextBesideError(t, []byte(latin1), true)
	testTextBesideError(t, map[label]int{{"café"}: 1}, true)
	testTextBesideError(t, map[int]string{1: "café"}, true)
}

func testTextBesideError[T any](t *testing.T, result T, arrives bool) {
	def := declare[func(context.Context) (T, error)]("next", ";result")
	register := func(s *mpreg.Server) error {
		return def.Register(s, func(context.Context) (T, error) { return result, errFull }, nil)
	}
	inBothLayouts(t, register, func(ctx context.Context, t *testing.T) {
		var got, want T
		err := def.Call(ctx, nil, nil, &got)
		wantEqual(t, "the method's error", errors.Is(err, errFull), true)
		if arrives {
			want = result
		} else {
			wantText(t, err, "results and its changes to arguments are lost")
		}
		wantEqual(t, fmt.Sprintf("the %T", got), got, want)
	})
}
