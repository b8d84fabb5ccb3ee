package access_test

import (
	"context"
	"errors"
	"path/filepath"
	"slices"
	"testing"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/access"
	"github.com/mpreg/mpreg/internal/testkit"
	"github.com/mpreg/mpreg/internal/testkit/nodetest"
)

// openFile returns an access file that lets the token "a" call echo twice.
func openFile(t *testing.T) *access.File {
	t.Helper()
	name := filepath.Join(t.TempDir(), "access.toml")
	write(t, name, entry("app", "a", "call = ['echo']\nrate = 0.001\nburst = 2"))
	file, err := access.Open(name)
	testkit.Must(t, err)
	return file
}

// TestWrappedOptions: the rules hold even if a program hides the options in a type of its own.
func TestWrappedOptions(t *testing.T) {
	type wrapper struct{ mpreg.ServerOption }
	for _, wrap := range []bool{false, true} {
		options := openFile(t).Options(new(testkit.Journal).Logger())
		for i := range options {
			if wrap {
				options[i] = wrapper{options[i]}
			}
		}
		client := nodetest.Connect(t, nodetest.Serve(t, mpreg.Config{}, options...).URL(), mpreg.WithToken("a"))
		for i, call := range []struct {
			function string
			want     error
		}{{"mpreg.status", mpreg.PermissionDenied}, {"echo", nil}, {"echo", nil}, {"echo", mpreg.ResourceExhausted}} {
			if _, err := client.Call(t.Context(), call.function, 1); !errors.Is(err, call.want) {
				t.Errorf("wrapped %t, call %d: got %v, want %v", wrap, i, err, call.want)
			}
		}
	}
}

func TestFileAndEntryAuthorizerBothApply(t *testing.T) {
	authorizer := mpreg.WithEntryAuthorizer(func(_ context.Context, call *mpreg.Invocation) error {
		if call.Headers["tenant"] == "closed" {
			return errors.New("this tenant is closed")
		}
		return nil
	})
	for _, position := range []int{0, 3} {
		options := slices.Insert(openFile(t).Options(testkit.Quiet), position, authorizer)
		client := nodetest.Connect(t, nodetest.Serve(t, mpreg.Config{}, options...).URL(), mpreg.WithToken("a"))
		for _, call := range []struct {
			function, tenant string
			want             error
		}{{"mpreg.status", "open", mpreg.PermissionDenied}, {"echo", "closed", mpreg.PermissionDenied}, {"echo", "open", nil}} {
			_, err := client.With(mpreg.Header("tenant", call.tenant)).Call(t.Context(), call.function, 1)
			if !errors.Is(err, call.want) {
				t.Errorf("authorizer at position %d, %s for tenant %s: got %v, want %v", position, call.function, call.tenant, err, call.want)
			}
		}
	}
}
