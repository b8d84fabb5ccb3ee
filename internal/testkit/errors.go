package testkit

import (
	"errors"
	"fmt"
	"reflect"
	"slices"
	"strings"
	"testing"
)

// WantError checks the error of a call, and reports whether it was as wanted. The test continues after a mismatch, so
// any goroutine may call WantError. what names the call in the failure message.
//
// code and executed are constants of package mpreg or rpcerr, whichever the error comes from. A nil executed accepts
// any value. details are pairs of a key and a value. Values are compared as text, because a number changes its type on
// the wire.
//
//	testkit.WantError(t, "second call", err, mpreg.ResourceExhausted, mpreg.ExecutedNo, "limit", "in_flight")
func WantError(t testing.TB, what string, err error, code, executed fmt.Stringer, details ...any) bool {
	t.Helper()
	parts := []string{code.String()}
	if executed != nil {
		parts = append(parts, "executed "+executed.String())
	}
	for pair := range slices.Chunk(details, 2) {
		parts = append(parts, fmt.Sprintf("%v=%v", pair...))
	}
	want := strings.Join(parts, ", ")
	if v := reflect.ValueOf(err); err == nil || (v.Kind() == reflect.Pointer && v.IsNil()) {
		t.Errorf("%s: got no error, want %s", what, want)
		return false
	}

	got := fieldsOf(err)
	matches := got.code == code && (executed == nil || got.executed == executed)
	for pair := range slices.Chunk(details, 2) {
		value := got.details[fmt.Sprint(pair[0])]
		matches = matches && fmt.Sprint(value) == fmt.Sprint(pair[1])
	}
	if !matches {
		t.Errorf("%s: got %q, executed %v, details %v; want %s", what, err, got.executed, got.details, want)
	}
	return matches
}

// errorFields are the fields that mpreg.Error and rpcerr.Error share.
type errorFields struct {
	code, executed any
	details        map[string]any
}

// fieldsOf returns the fields of the outermost error of a call in err's chain, or zero if there is none. It uses
// reflection, because this package cannot import the packages that it helps to test.
func fieldsOf(err error) errorFields {
	for ; err != nil; err = errors.Unwrap(err) {
		v := reflect.Indirect(reflect.ValueOf(err))
		if v.Kind() == reflect.Struct && v.FieldByName("Executed").IsValid() {
			details, _ := reflect.TypeAssert[map[string]any](v.FieldByName("Details"))
			return errorFields{v.FieldByName("Code").Interface(), v.FieldByName("Executed").Interface(), details}
		}
	}
	return errorFields{}
}
