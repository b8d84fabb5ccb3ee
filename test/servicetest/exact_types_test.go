package servicetest

import (
	"context"
	"net/url"
	"testing"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/exact"
	"github.com/mpreg/mpreg/internal/testkit"
)

func TestCopyFromMirrorsTheWholeValue(t *testing.T) {
	var m LibraryMemberMirror
	testkit.Must(t, m.CopyFrom(&Member{ID: 1, PasswordHash: hash}))
	wantEqual(t, "the mirror", m, LibraryMemberMirror{ID: 1, PasswordHash: hash})
	wantText(t, m.CopyFrom(&Member{Card: Card{"4111111111111111"}}), "do not preserve")
	wantText(t, m.CopyFrom(nil), "nil pointer")
}

// Sending it back would cost as much as sending it, and could fail.
func TestUnchangedArgumentIsNotReturned(t *testing.T) {
	inBothLayouts(t, nil, func(ctx context.Context, t *testing.T) {
		output, err := ArchiveHashes.Bind(mpreg.FromContext(ctx))(ctx, []*ArchiveMemberMirror{{PasswordHash: hash}})
		wantEqual(t, "the output", []any{output, err}, []any{ArchiveHashesOutput{Result: hash}, nil})
	})
}

// Two packages may each declare the types of one function.
func TestClientsWithOtherTypesShareAFunction(t *testing.T) {
	type (
		twin   otherMember
		output struct {
			Result otherMirror `json:"result"`
		}
	)
	const echo = mpreg.Def[func(context.Context, otherMirror) (output, error)]("echo.member")
	register := func(s *mpreg.Server) error {
		return exact.Register(echo, s, func(_ context.Context, m otherMember) (otherMember, error) { return m, nil }, nil)
	}
	inBothLayouts(t, register, func(ctx context.Context, t *testing.T) {
		var first otherMember
		var second twin
		testkit.Must(t, exact.Call(ctx, echo, nil, []any{&otherMember{ID: 1}}, &first))
		testkit.Must(t, exact.Call(ctx, echo, nil, []any{&twin{ID: 2}}, &second))
		wantEqual(t, "the results", []int{first.ID, second.ID}, []int{1, 2})

		// The signature that is cached must not be applied to other types.
		wantText(t, exact.Call(ctx, echo, nil, []any{&twin{}}, new(Member)), `run "go generate"`)
		wantText(t, exact.Call(ctx, echo, nil, []any{new(Member)}, &second), `run "go generate"`)
	})
}

func TestMethodWithAnotherSignatureIsStale(t *testing.T) {
	register := func(s *mpreg.Server) error {
		for _, method := range []any{
			func(context.Context, int) (url.URL, error) { panic("unused") },
			func(context.Context, int, *int, int) (url.URL, error) { panic("unused") },
			func(context.Context, int, *int) (int, error) { panic("unused") },
			func(context.Context, int, *int) (url.URL, *int, [][]string, int, error) { panic("unused") },
		} {
			wantText(t, exact.Register(link, s, method, nil), `run "go generate"`)
		}
		return nil
	}
	inBothLayouts(t, register, func(ctx context.Context, t *testing.T) {
		err := exact.Call(ctx, link, nil, []any{new(1), new(new(1))}, new(url.URL))
		testkit.WantError(t, "a call after the failed registrations", err, mpreg.NotFound, mpreg.ExecutedNo)
	})
}
