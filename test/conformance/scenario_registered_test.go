package conformance_test

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"slices"

	"github.com/mpreg/mpreg"
)

const (
	noRows     mpreg.Code = 2101
	outOfStock mpreg.Code = 2102

	thisPackage = "github.com/mpreg/mpreg/test/conformance_test"
)

type stockError struct {
	SKU string `json:"sku"`
}

func (e *stockError) Error() string { return "out of " + e.SKU }

func (e *stockError) Is(target error) bool {
	other, ok := target.(*stockError)
	return ok && other.SKU == e.SKU
}

var errMiss = mpreg.Errorf(2103, "cache miss") // needs no registration

func registerErrors() {
	mpreg.RegisterError(noRows, sql.ErrNoRows)
	mpreg.RegisterError(outOfStock, (*stockError)(nil))
}

// errNoCourier is the error of another team, as its program sends it. It has the code of sql.ErrNoRows.
var errNoCourier = &mpreg.Error{Code: noRows, Message: "no courier", Details: details{"error_package": "shipping", "error_name": "no courier"}}

// named adds the origin of an error that this package has registered to d.
func named(name string, d details) details {
	d["error_package"], d["error_name"] = thisPackage, name
	return d
}

// registeredFailures has each error as a Go function returns it, and as it is on the wire.
var registeredFailures = map[string]struct {
	err     error
	code    mpreg.Code
	details details
	matches []string
}{
	"sentinel": {fmt.Errorf("user 7: %w", sql.ErrNoRows), noRows, named(sql.ErrNoRows.Error(), details{"data": nil, "wraps": nil}), []string{"no rows"}},
	"coded":    {errMiss, errMiss.Code, details{"error_name": nil, "data": nil, "wraps": nil}, []string{"miss"}},
	"type":     {&stockError{"tea"}, outOfStock, named("stockError", details{"data": details{"sku": "tea"}, "wraps": nil}), []string{"out of tea"}},
	"joined": {
		mpreg.Errorf(mpreg.NotFound, "%w", errors.Join(&stockError{"tea"}, sql.ErrNoRows, &stockError{"milk"})), mpreg.NotFound,
		details{
			"data": nil,
			"wraps": []details{
				named(sql.ErrNoRows.Error(), details{"code": noRows}),
				named("stockError", details{"code": outOfStock, "data": details{"sku": "tea"}}),
			},
			"wraps_more": []details{named("stockError", details{"code": outOfStock, "data": details{"sku": "milk"}})},
		},
		[]string{"no rows", "out of tea", "out of milk"},
	},
	"other team": {errNoCourier, noRows, errNoCourier.Details, nil},
	"both teams": {
		errors.Join(sql.ErrNoRows, errNoCourier), noRows,
		named(sql.ErrNoRows.Error(), details{"wraps_more": []details{{"code": noRows, "error_package": "shipping", "error_name": "no courier"}}}),
		[]string{"no rows"},
	},
}

func (s service) failWith(_ context.Context, name string) (any, error) {
	f := registeredFailures[name]
	if _, ok := s.host.(*jsonWorker); ok {
		return nil, &mpreg.Error{Code: f.code, Message: f.err.Error(), Details: f.details}
	}
	return nil, f.err
}

func (s service) failAfterItem(ctx context.Context, name string) (stream, error) {
	return func(yield func(any, error) bool) { _ = yield("first", nil) && yield(s.failWith(ctx, name)) }, nil
}

// detailMatches is the detail in which Go callers report the result of matches.
const detailMatches = "matches"

// matches lists what errors.Is and errors.As find in err.
func matches(err error) (found []string) {
	if errors.Is(err, errMiss) {
		found = append(found, "miss")
	}
	if errors.Is(err, sql.ErrNoRows) {
		found = append(found, "no rows")
	}
	if e, ok := errors.AsType[*stockError](err); ok {
		found = append(found, e.Error())
	}
	if errors.Is(err, &stockError{"milk"}) {
		found = append(found, "out of milk")
	}
	return found
}

// wantRegistered checks that a request ended with one of the registeredFailures.
func (c *cell) wantRegistered(got response, name string) {
	c.Helper()
	want := registeredFailures[name]
	c.wantError(got, want.code, yes)
	c.wantDetails(got, want.details)
	if slices.Contains([]string{"go-json", "go-cbor", "in-process", "client-for", stubsCaller}, c.caller.name) {
		c.wantDetails(got, details{detailMatches: want.matches})
	}
}

func registeredErrors(c *cell) {
	for name := range registeredFailures {
		c.wantRegistered(c.do(call("fail-with", name)), name)
	}
}

func errorsOfTwoTeams(c *cell) {
	for _, name := range []string{"other team", "both teams"} {
		c.wantRegistered(c.do(call("nested", "fail-with", name)), name)
		c.wantRegistered(c.do(graph(step("failing", "fail-with", name), step("next", "identity", ref{"failing"}))), name)
	}
}

func registeredErrorPaths(c *cell) {
	const name = "joined"
	c.wantRegistered(c.do(graph(step("failing", "fail-with", name), step("next", "identity", ref{"failing"}))), name)
	c.wantRegistered(c.do(call("nested", "fail-with", name)), name)
	c.wantRegistered(c.do(call("nested", "fail-with", "type")), "type")

	items, end := c.collect(call("fail-after-item", name))
	c.wantJSON(items, []string{"first"})
	c.wantRegistered(end, name)

	each := step("each", "fail-with", name)
	each.AtEach, each.Optional = []string{"shard=*"}, &optional{Fallback: encode(nil)}
	got := c.do(graph(each))
	c.wantJSON(len(got.LeftOut), len(shards))
	for _, out := range got.LeftOut {
		c.wantRegistered(response{Err: out.Err}, name)
	}
}
