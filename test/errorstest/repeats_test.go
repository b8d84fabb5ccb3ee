package errorstest_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/internal/testkit"
	"github.com/mpreg/mpreg/mpregtest"
)

type rowError struct {
	Row  int
	Text string
	Err  error
}

func (*rowError) Error() string   { return "bad" }
func (e *rowError) Unwrap() error { return e.Err }

func (e *rowError) Is(target error) bool {
	other, ok := target.(*rowError)
	return ok && other.Row == e.Row
}

// rowCluster has functions that fail with the errors of the rows from 0 to n-1.
func rowCluster(t *testing.T) *mpregtest.Cluster {
	mpreg.RegisterError(2910, (*rowError)(nil))
	rows := func(from, to, size int) error {
		var all []error
		for row := from; row < to; row++ {
			all = append(all, &rowError{Row: row, Text: strings.Repeat("x", size)})
		}
		return errors.Join(all...)
	}
	call := func(ctx context.Context, name string, args ...any) error {
		_, err := mpreg.FromContext(ctx).Call(ctx, name, args...)
		return err
	}
	return mpregtest.NewCluster(t, 2, mpregtest.Setup(func(i int, s *mpreg.Server) error {
		if i == 1 {
			return s.Register("rows", rows)
		}
		s.MustRegister("joined", func(n int) error { return rows(0, n, 0) })
		s.MustRegister("coded", func(n int) error { return mpreg.Errorf(mpreg.InvalidArgument, "%w", rows(0, n, 0)) })
		s.MustRegister("wrapped", func(n int) (err error) {
			for row := n - 1; row >= 0; row-- {
				err = &rowError{Row: row, Err: err}
			}
			return err
		})
		s.MustRegister("two calls", func(ctx context.Context, n int) error {
			return errors.Join(call(ctx, "rows", 0, n/2, 0), call(ctx, "rows", n/2, n, 0))
		})
		s.MustRegister("deep", func(ctx context.Context, n int, path ...bool) error {
			if len(path) == 20 {
				return call(ctx, "rows", 0, n, 0)
			}
			return call(ctx, "deep", append([]any{n}, slices.Repeat([]any{true}, len(path)+1)...)...)
		})
		return nil
	}))
}

// wantRows checks that err matches the rows from 0 to n-1, and that row 0 comes first.
func wantRows(t *testing.T, what string, err error, n int) {
	t.Helper()
	matched := 0
	for errors.Is(err, &rowError{Row: matched}) {
		matched++
	}
	if first, ok := errors.AsType[*rowError](err); matched != n || !ok || first.Row != 0 {
		t.Errorf("%s: %.80q matches %d rows, want %d with row 0 first", what, err, matched, n)
	}
}

func TestErrorsOfOneTypeArrive(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cluster := rowCluster(t)
		for _, client := range []*mpreg.Client{cluster.Node(0).Server().Client(), cluster.Node(1).Client()} {
			for _, function := range []string{"joined", "coded", "wrapped", "two calls", "deep"} {
				for _, n := range []int{1, 2, 7, 150} {
					_, err := client.Call(t.Context(), function, n)
					wantRows(t, function, err, min(n, 101))
					if e, _ := errors.AsType[*mpreg.Error](err); n == 1 && e.Details["wraps_more"] != nil {
						t.Errorf("%s: got the details %v for one error, want no repeats", function, e.Details)
					}
				}
			}
			_, err := client.Call(t.Context(), "rows", 0, 10, 30<<10)
			wantRows(t, "large errors", err, 3)
		}
	})
}

func TestRepeatsNeverDisplaceAFirstError(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cluster := rowCluster(t)
		_, err := cluster.Client(mpreg.WithMaxMessageBytes(4<<10)).Call(t.Context(), "rows", 0, 10, 1<<10)
		wantRows(t, "a client with a small message limit", err, 1)

		r := mpreg.NewRequest()
		var commands []*mpreg.Command
		for range 150 {
			commands = append(commands, r.Add("rows", 0, 11, 6<<10).Optional(time.Minute, nil))
		}
		response, err := cluster.Node(1).Server().Client().Do(t.Context(), r)
		testkit.Must(t, err)
		for i, command := range commands {
			if err := response.Err(command); !errors.Is(err, &rowError{}) {
				t.Fatalf("optional command %d: got %v, want the error of row 0", i, err)
			}
		}
	})
}

func TestUnknownErrorsOfOneCodeArePassedOn(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		node := mpregtest.NewCluster(t, 1).Node(0)
		unknown := func(data string) error { return &mpreg.Error{Code: 2911, Details: map[string]any{"data": data}} }
		node.Server().MustRegister("both", func() error { return errors.Join(unknown("a"), unknown("b"), unknown("a")) })
		_, err := node.Client().Call(t.Context(), "both")
		e, _ := errors.AsType[*mpreg.Error](err)
		if got, want := fmt.Sprint(e.Details["data"], e.Details["wraps_more"]), "a[map[code:2911 data:b]]"; got != want {
			t.Errorf("got the data and repeats %s, want %s", got, want)
		}
	})
}
