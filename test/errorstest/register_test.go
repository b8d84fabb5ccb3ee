package errorstest_test

import (
	"database/sql"
	"errors"
	"fmt"
	"strings"
	"sync"
	"testing"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/internal/testkit/nodetest"
)

type opaqueError struct{ text string }

func (e opaqueError) Error() string { return e.text }

func TestInvalidRegistrationsPanic(t *testing.T) {
	for _, row := range []struct {
		code mpreg.Code
		err  error
		want string
	}{
		{1999, errUnlisted, "mpreg: RegisterError(1999): application codes start at 2000"},
		{2100, nil, "the error is nil"},
		{2001, errUnlisted, `the code belongs to error "sql: no rows in result set"`},
		{2002, errUnlisted, "the code belongs to type errorstest_test.stockError"},
		{2100, sql.ErrNoRows, "already has code 2001"},
		{2100, (*rangeError)(nil), "already has code 2003"},
		{2100, (*opaqueError)(nil), "no exported fields"},
		{2100, fieldsError{"name"}, "not comparable"},
		{2100, mpreg.Unavailable, "mpreg.Code needs no registration"},
		{2100, (*mpreg.Error)(nil), "*mpreg.Error needs no registration"},
	} {
		func() {
			defer func() {
				if got := fmt.Sprint(recover()); !strings.Contains(got, row.want) {
					t.Errorf("got the panic %q, want %q", got, row.want)
				}
			}()
			mpreg.RegisterError(row.code, row.err)
		}()
	}
}

// TestRegisterWhileServing also covers repeated registrations, and sentinels that are struct values.
func TestRegisterWhileServing(t *testing.T) {
	s := nodetest.Serve(t, mpreg.Config{})
	sentinels := []error{opaqueError{}, opaqueError{"a"}, opaqueError{"b"}}
	s.MustRegister("fail", func(i int) error { return sentinels[i] })
	c := nodetest.Connect(t, s.URL())
	var running sync.WaitGroup
	for n := range 4 * len(sentinels) {
		running.Go(func() {
			i := n % len(sentinels)
			mpreg.RegisterError(mpreg.Code(2200+i), sentinels[i])
			mpreg.RegisterError(2003, (*rangeError)(nil))
			_, err := c.Call(t.Context(), "fail", i)
			for k, sentinel := range sentinels {
				if errors.Is(err, sentinel) != (k == i) {
					t.Errorf("%v: wrong answer for sentinel %d", err, k)
				}
			}
		})
	}
	running.Wait()
}

type soldOutError struct{ Show int }

func (e *soldOutError) Error() string { return fmt.Sprint("sold out: ", e.Show) }

type levelError struct{ Level int }

func (e *levelError) Error() string { return fmt.Sprint("level ", e.Level) }

var (
	errSoldOut   = &soldOutError{}
	errLevelZero = &levelError{}
	errLevelOne  = &levelError{Level: 1}
)

// errorOverLink returns the error that a remote caller gets for a function's error.
func errorOverLink(t *testing.T, returned error) error {
	s := nodetest.Serve(t, mpreg.Config{})
	s.MustRegister("fail", func() error { return returned })
	_, err := nodetest.Connect(t, s.URL()).Call(t.Context(), "fail")
	return err
}

func TestPointerToZeroStructIsTypeAndSentinel(t *testing.T) {
	mpreg.RegisterError(2300, errSoldOut)
	err := errorOverLink(t, &soldOutError{Show: 7})
	if got, ok := errors.AsType[*soldOutError](err); !ok || got.Show != 7 || errors.Is(err, errSoldOut) {
		t.Errorf("got %v, want a soldOutError for show 7 that is not the sentinel", err)
	}
	if err := errorOverLink(t, errSoldOut); !errors.Is(err, errSoldOut) {
		t.Errorf("got %v, want the sentinel", err)
	}
}

func TestSentinelsOfOneTypeKeepTheirCodes(t *testing.T) {
	mpreg.RegisterError(2301, errLevelZero)
	mpreg.RegisterError(2302, errLevelOne)
	for returned, want := range map[error]mpreg.Code{errLevelZero: 2301, errLevelOne: 2302, &levelError{Level: 2}: mpreg.Failed} {
		if got := nodetest.AsError(t, errorOverLink(t, returned)).Code; got != want {
			t.Errorf("%v: got %v, want %v", returned, got, want)
		}
	}
}
