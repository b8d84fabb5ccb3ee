package errorstest_test

import (
	"context"
	"database/sql"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"strings"
	"testing"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/internal/testkit"
)

var (
	errRefused  = errors.New("connection refused")
	errNoUser   = mpreg.Errorf(mpreg.NotFound, "no such user")
	errMiss     = mpreg.Errorf(3001, "cache miss") // not registered
	errUnlisted = errors.New("not registered")
)

type stockError struct {
	SKU  string `json:"sku"`
	Left uint64 `json:"left"`
}

func (e *stockError) Error() string { return "out of " + e.SKU }

type rangeError struct{ Min, Max int }

func (e rangeError) Error() string { return fmt.Sprintf("not between %d and %d", e.Min, e.Max) }

type fieldsError []string

func (e fieldsError) Error() string { return "invalid " + strings.Join(e, " and ") }

type emptyError struct{}

func (*emptyError) Error() string { return "empty" }

// anyError holds values that may fail to encode.
type anyError struct{ Value any }

func (*anyError) Error() string { return "odd value" }

// explosive panics when it is encoded.
type explosive struct{}

func (explosive) MarshalJSON() ([]byte, error) { panic("boom") }

type undecodableError struct{ N int }

func (*undecodableError) Error() string { return "undecodable" }

func (*undecodableError) UnmarshalJSON([]byte) error { panic("boom") }

func TestMain(m *testing.M) {
	mpreg.RegisterError(2001, sql.ErrNoRows)
	mpreg.RegisterError(2002, (*stockError)(nil))
	mpreg.RegisterError(2003, rangeError{})
	mpreg.RegisterError(2004, fieldsError(nil))
	mpreg.RegisterError(2005, (*emptyError)(nil))
	mpreg.RegisterError(2006, (*fs.PathError)(nil))
	mpreg.RegisterError(2007, fs.ErrNotExist)
	mpreg.RegisterError(2008, io.EOF)
	mpreg.RegisterError(2009, context.DeadlineExceeded)
	mpreg.RegisterError(2010, errNoUser)
	mpreg.RegisterError(2011, (*anyError)(nil))
	mpreg.RegisterError(2012, (*undecodableError)(nil))
	mpreg.RegisterError(2013, errRefused)
	maps.Copy(failures, teamFailures)
	testkit.Main(m)
}

// matches lists what errors.Is and errors.As find in err.
func matches(err error) string {
	var found []string
	for _, sentinel := range []error{sql.ErrNoRows, fs.ErrNotExist, io.EOF, context.DeadlineExceeded, errRefused, errNoUser, errMiss} {
		if errors.Is(err, sentinel) {
			found = append(found, sentinel.Error())
		}
	}
	for _, target := range []any{
		new(*stockError), new(rangeError), new(*rangeError), new(fieldsError), new(*emptyError), new(*anyError), new(*undecodableError),
	} {
		if errors.As(err, target) {
			fields, _ := json.Marshal(target)
			found = append(found, string(fields))
		}
	}
	if e, ok := errors.AsType[*fs.PathError](err); ok {
		found = append(found, e.Error())
	}
	return strings.Join(append(found, teamMatches(err)...), "; ")
}
