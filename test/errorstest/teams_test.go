package errorstest_test

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"io"
	"os/exec"
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/internal/apperr"
	"github.com/mpreg/mpreg/internal/rpcerr"
	"github.com/mpreg/mpreg/internal/testkit"
	"github.com/mpreg/mpreg/internal/testkit/nodetest"
	"github.com/mpreg/mpreg/mpregtest"
	catalog "github.com/mpreg/mpreg/test/errorstest/testdata/catalog.v2"
	"github.com/mpreg/mpreg/test/errorstest/testdata/payments"
)

const (
	thisPackage = "github.com/mpreg/mpreg/test/errorstest_test"
	testdata    = "github.com/mpreg/mpreg/test/errorstest/testdata/"
)

// from returns an error as a program sends it that has registered it in pkg.
func from(pkg string, code mpreg.Code, name string, data any) *mpreg.Error {
	e := &mpreg.Error{Code: code, Message: name, Details: map[string]any{"error_package": pkg, "error_name": name}}
	if data != nil {
		e.Details["data"] = data
	}
	return e
}

// teamMatches lists the errors of the two teams that err matches.
func teamMatches(err error) (found []string) {
	for name, sentinel := range map[string]error{
		"payments own": payments.ErrOwn, "payments not found": payments.ErrNotFound, "payments coded": payments.ErrCoded,
		"catalog own": catalog.ErrOwn, "catalog not found": catalog.ErrNotFound, "catalog coded": catalog.ErrCoded,
		"short write": io.ErrShortWrite,
	} {
		if errors.Is(err, sentinel) {
			found = append(found, name)
		}
	}
	if e, ok := errors.AsType[*payments.LimitError](err); ok {
		found = append(found, fmt.Sprint("payments limit ", e.Max))
	}
	if e, ok := errors.AsType[*catalog.LimitError](err); ok {
		found = append(found, fmt.Sprint("catalog limit ", e.Max))
	}
	slices.Sort(found)
	return found
}

// teamFailures join the failures that travel every path. This package alone has the codes 2001 and 2002.
var teamFailures = map[string]failure{
	"one team":             {payments.ErrOwn, 2401, "payments own"},
	"other team":           {catalog.ErrOwn, 2401, "catalog own"},
	"same text":            {catalog.ErrNotFound, 2402, "catalog not found"},
	"registered Errorf":    {catalog.ErrCoded, 2403, "catalog coded"},
	"same type name":       {&catalog.LimitError{Max: 1}, 2404, "catalog limit 1"},
	"registered by both":   {io.ErrShortWrite, 2405, "short write"},
	"both sentinels":       {errors.Join(payments.ErrNotFound, catalog.ErrNotFound), 2402, "catalog not found; payments not found"},
	"both Errorf":          {errors.Join(payments.ErrCoded, catalog.ErrCoded), 2403, "catalog coded; payments coded"},
	"both types":           {errors.Join(&payments.LimitError{Max: 1}, &catalog.LimitError{Max: 2}), 2404, "catalog limit 2; payments limit 1"},
	"both, with a code":    {mpreg.Errorf(mpreg.NotFound, "%w %w", payments.ErrOwn, catalog.ErrOwn), mpreg.NotFound, "catalog own; payments own"},
	"code repeated":        {mpreg.Errorf(2401, "%w", catalog.ErrOwn), 2401, "catalog own"},
	"reworded":             {from(testdata+"payments", 2401, "the card was declined", nil), 2401, "payments own"},
	"reworded as other":    {from(testdata+"payments", 2401, "no such article", nil), 2401, "payments own"},
	"moved":                {from(testdata+"payments/v2", 2401, "card declined", nil), 2401, "payments own"},
	"moved Errorf":         {from(testdata+"payments/v2", 2403, "card expired", nil), 2403, "payments coded"},
	"moved type":           {from("stock", 2002, "stockError", errTea), 2002, noTea},
	"name of both":         {from("shipping", 2402, "not found", nil), 2402, ""},
	"type name of both":    {from("shipping", 2404, "LimitError", map[string]any{"Max": 1}), 2404, ""},
	"code of both":         {mpreg.Errorf(2401, "card declined"), 2401, ""},
	"code of both Errorf":  {mpreg.Errorf(2403, "card expired"), 2403, ""},
	"data of both":         {withData(2404, map[string]any{"Max": 1}), 2404, ""},
	"stranger":             {from("shipping", 2001, "no courier", nil), 2001, ""},
	"stranger's type":      {from("shipping", 2002, "parcelError", errTea), 2002, ""},
	"stranger, same code":  {mpreg.Errorf(2001, "%w", from("shipping", 2001, "no courier", nil)), 2001, ""},
	"stranger and own":     {errors.Join(from("shipping", 2001, "no courier", nil), sql.ErrNoRows), 2001, noRows},
	"stranger and no data": {errors.Join(from("shipping", 2011, "parcelError", anyError{1}), &anyError{explosive{}}), 2011, ""},
}

func TestErrorsOfTwoTeams(t *testing.T) {
	for name, want := range teamFailures {
		err := errorOverLink(t, want.err)
		wantFailure(t, "direct", name, err)
		wantFailure(t, "passed on", name, errorOverLink(t, fmt.Errorf("nested: %w", err)))
		if !errors.Is(err, want.code) {
			t.Errorf("%s: %v does not match its code", name, err)
		}
	}
}

func TestRepeatsNeverDisplaceAnotherTeam(t *testing.T) {
	var all []error
	for n := range 150 {
		all = append(all, &payments.LimitError{Max: n})
	}
	err := errorOverLink(t, errors.Join(append(all, &catalog.LimitError{Max: 2})...))
	if got, want := matches(err), "catalog limit 2; payments limit 0"; got != want {
		t.Errorf("got the matches %q, want %q", got, want)
	}
}

// TestPassingOnKeepsTheOrigin checks that a function does not claim an error of a nested call, whether or not that matches one
// of its own. Its caller may know the true owner.
func TestPassingOnKeepsTheOrigin(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		node := mpregtest.NewCluster(t, 1).Node(0)
		var nested, own error
		node.Server().MustRegister("inner", func() error { return nested })
		node.Server().MustRegister("outer", func(ctx context.Context) error {
			return errors.Join(errorOf(mpreg.FromContext(ctx).Call(ctx, "inner")), own)
		})
		for _, row := range []struct {
			nested, own error
			want        string
		}{
			{mpreg.Errorf(2001, "only a code"), nil, "<nil> <nil> <nil>"},
			{from("shipping", 2001, noRows, nil), nil, "shipping " + noRows + " <nil>"},
			{from("shipping", 2002, "stockError", errTea), nil, "shipping stockError <nil>"},
			{
				from("shipping", 2001, noRows, nil), sql.ErrNoRows,
				"shipping " + noRows + " [map[code:2001 error_name:" + noRows + " error_package:" + thisPackage + "]]",
			},
			{from("shipping", 2499, "late", nil), from("billing", 2499, "due", nil), "shipping late [map[code:2499 error_name:due error_package:billing]]"},
		} {
			nested, own = row.nested, row.own
			d := nodetest.AsError(t, errorOf(node.Client().Call(t.Context(), "outer"))).Details
			if got := fmt.Sprintf("%v %v %v", d["error_package"], d["error_name"], d["wraps_more"]); got != row.want {
				t.Errorf("%v joined with %v: got %s, want %s", row.nested, row.own, got, row.want)
			}
		}
	})
}

// A function of the previous release lists a nested call's errors again without their origin.
func TestCauseSuppliesTheOrigin(t *testing.T) {
	stranger := from("shipping", 2002, "parcelError", errTea)
	cause := map[string]any{"code": int64(2002), "details": stranger.Details}
	err := errorOverLink(t, &mpreg.Error{Code: 2002, Details: map[string]any{"data": errTea, "cause": cause}})
	if got := matches(err); got != "" {
		t.Errorf("%v matches %q, want nothing", err, got)
	}
}

func TestBareErrorsOfTwoTeams(t *testing.T) {
	fallback := errors.New("not bare")
	for _, row := range []struct{ returned, want error }{
		{catalog.ErrNotFound, catalog.ErrNotFound},
		{payments.ErrNotFound, payments.ErrNotFound},
		{from(testdata+"payments/v2", 2401, "card declined", nil), payments.ErrOwn},
		{from("shipping", 2402, "not found", nil), fallback},
		{fmt.Errorf("%w%.0w", payments.ErrOwn, catalog.ErrOwn), fallback}, // the text of one, but it matches both
	} {
		if got := apperr.Bare(rpcerr.From(errorOverLink(t, row.returned)), fallback); got != row.want {
			t.Errorf("%v: got %#v, want %#v", row.returned, got, row.want)
		}
	}
}

func TestRegisteringPackage(t *testing.T) {
	var got []string
	for id, typ := range apperr.Registered() {
		if id.Code == 2001 || id.Code == 2401 || id.Code == 2404 {
			got = append(got, fmt.Sprintf("%d %s %s %v", id.Code, strings.TrimPrefix(id.Package, testdata), id.Name, typ))
		}
	}
	want := []string{
		"2401 catalog.v2 no such article <nil>", "2404 catalog.v2 LimitError catalog.LimitError",
		"2401 payments card declined <nil>", "2404 payments LimitError payments.LimitError",
		"2001 " + thisPackage + " " + noRows + " <nil>",
	}
	if !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestPackageOfMain(t *testing.T) {
	testkit.Slow(t)
	for target, want := range map[string]string{"./testdata/program": testdata + "program", "testdata/program/main.go": ""} {
		if got, err := exec.CommandContext(t.Context(), "go", "run", target).CombinedOutput(); err != nil || string(got) != want {
			t.Errorf("go run %s: got %q (%v), want %q", target, got, err, want)
		}
	}
}

// A function of the previous release may replace the fields of a nested call's error, and then states no origin.
func TestCauseNeverReplacesFields(t *testing.T) {
	inner := from(thisPackage, 2002, "stockError", errTea)
	cause := map[string]any{"code": int64(2002), "details": inner.Details}
	edited := &stockError{"tea", 99}
	err := errorOverLink(t, &mpreg.Error{Code: 2002, Details: map[string]any{"data": edited, "cause": cause}})
	if got, ok := errors.AsType[*stockError](err); !ok || *got != *edited {
		t.Errorf("got %v, want %v", got, edited)
	}
}
