package servicetest

import (
	"bytes"
	"context"
	"encoding/base64"
	"errors"
	"iter"
	"net/url"
	"strings"
	"testing"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/exact"
	"github.com/mpreg/mpreg/internal/testkit"
	"github.com/mpreg/mpreg/mpregtest"
)

// These names are part of the protocol between releases of generated code.
const (
	outputHeader = "mpreg.call.output"
	outputDetail = "mpreg_output"
)

// These stand for the generated code of a method func(context.Context, int, *int) (url.URL, error).
type linkOutput struct {
	Result  []byte     `json:"result"`
	Arg2    *int       `json:"arg2,omitzero"`
	Changed [][]string `json:"changed,omitzero"`
}

const link = mpreg.Def[func(context.Context, int, *int) (linkOutput, error)]("link")

var invalidURL = []byte("%")

func TestOutputThatDoesNotFitFailsTheCall(t *testing.T) {
	outputs := []linkOutput{
		{Result: invalidURL},
		{Changed: [][]string{{"1"}}},      // an argument that cannot change
		{Changed: [][]string{{"3"}}},      // one that does not exist
		{Changed: [][]string{{"2", "*"}}}, // one that the output lacks
	}
	register := func(s *mpreg.Server) error {
		return link.Register(s, func(_ context.Context, i int, _ *int) (linkOutput, error) { return outputs[i], nil }, nil)
	}
	inBothLayouts(t, register, func(ctx context.Context, t *testing.T) {
		for i := range outputs {
			err := exact.Call(ctx, link, nil, []any{&i, new(new(1))}, new(url.URL))
			testkit.WantError(t, "a bad output", err, mpreg.InvalidArgument, mpreg.ExecutedYes)
		}
	})
}

func TestDamagedOutputOfFailedCallIsReported(t *testing.T) {
	details := []string{"not base64", "", base64.RawStdEncoding.EncodeToString(make([]byte, 40))}
	register := func(s *mpreg.Server) error {
		return link.Register(s, func(_ context.Context, i int, _ *int) (linkOutput, error) {
			return linkOutput{}, &mpreg.Error{Code: 2101, Message: "full", Details: map[string]any{outputDetail: details[i]}}
		}, nil)
	}
	inBothLayouts(t, register, func(ctx context.Context, t *testing.T) {
		for i := range details {
			err := exact.Call(ctx, link, nil, []any{&i, new(new(1))}, new(url.URL))
			wantText(t, err, "changes to arguments are lost")
			wantEqual(t, "the method's own error", errors.Is(err, errFull), true)
		}
	})
}

func TestArgumentThatCannotBeDecodedDoesNotReachTheMethod(t *testing.T) {
	const (
		open  = mpreg.Def[func(context.Context, []byte) error]("open")
		crawl = mpreg.Def[func(context.Context, []byte) iter.Seq2[int, error]]("crawl")
	)
	ran := func(u url.URL) { t.Errorf("a method ran with the URL %q", &u) }
	register := func(s *mpreg.Server) error {
		return errors.Join(
			exact.Register(open, s, func(_ context.Context, u url.URL) error { ran(u); return nil }, nil),
			exact.Register(crawl, s, func(_ context.Context, u url.URL) iter.Seq2[int, error] { ran(u); return nil }, nil))
	}
	inBothLayouts(t, register, func(ctx context.Context, t *testing.T) {
		client := mpreg.FromContext(ctx)
		for _, err := range []error{open.Bind(client)(ctx, invalidURL), lastError(crawl.Bind(client)(ctx, invalidURL))} {
			testkit.WantError(t, "an invalid URL", err, mpreg.InvalidArgument, nil)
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
	type output struct {
		Result  any    `json:"result"`
		Result2 handle `json:"result2"`
	}
	const get = mpreg.Def[func(context.Context, bool) (output, error)]("get")
	register := func(s *mpreg.Server) error {
		return exact.Register(get, s, func(_ context.Context, fail bool) (any, handle, error) {
			if fail {
				return nil, handle{new(true)}, errFull
			}
			return 1, handle{}, nil
		}, nil)
	}
	inBothLayouts(t, register, func(ctx context.Context, t *testing.T) {
		call := func(fail bool) error { return exact.Call(ctx, get, nil, []any{&fail}, new(any), new(handle)) }
		testkit.WantError(t, "an int in an any", call(false), mpreg.Internal, mpreg.ExecutedYes)
		wantText(t, call(true), "the handle is open")
	})
}

func TestFailuresOfCallersWithoutAValidKey(t *testing.T) {
	const fail = mpreg.Def[func(context.Context) error]("fail")
	register := func(s *mpreg.Server) error {
		return errors.Join(registerLibrary(s), exact.Register(fail, s, func(context.Context) error { return errFull }, nil))
	}
	inBothLayouts(t, register, func(ctx context.Context, t *testing.T) {
		client := mpreg.FromContext(ctx)
		validKey := base64.RawStdEncoding.EncodeToString(make([]byte, 16))
		for _, key := range []string{"short", "c2hvcnQ", validKey + "AA!"} {
			_, err := LibraryMembers.Bind(client, mpreg.Header(outputHeader, key))(ctx, 1)
			wantText(t, err, "has no valid key")
		}
		_, withoutKey := LibraryMembers.Bind(client)(ctx, 1)
		withoutOutput := fail.Bind(client, mpreg.Header(outputHeader, validKey))(ctx)
		for _, err := range []error{withoutKey, withoutOutput} {
			if !errors.Is(err, errFull) || strings.Contains(err.Error(), "lost") {
				t.Errorf("got %v, want only the method's error", err)
			}
		}
	})
}

// With a known key, anyone who reads a log could decrypt the outputs in it.
func TestKeyOfOutputsIsNotBlank(t *testing.T) {
	register := func(s *mpreg.Server) error {
		return exact.Register(ArchiveHashes, s, func(ctx context.Context, _ []*Member) (string, error) {
			return mpreg.InfoFromContext(ctx).Headers[outputHeader], nil
		}, nil)
	}
	inBothLayouts(t, register, func(ctx context.Context, t *testing.T) {
		header, err := ArchiveClient{}.Hashes(ctx, nil)
		testkit.Must(t, err)
		key, err := base64.RawStdEncoding.DecodeString(header)
		if err != nil || len(key) < 16 || bytes.Count(key, []byte{0}) > len(key)/2 {
			t.Errorf("got the key %x and %v, want at least 16 random bytes", key, err)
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
