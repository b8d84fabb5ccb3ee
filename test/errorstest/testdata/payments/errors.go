// Package payments has the errors of one of two teams that use the same codes.
package payments

import (
	"errors"
	"io"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/test/errorstest/testdata/company"
)

var (
	ErrOwn      = company.Register(2401, errors.New("card declined"))
	ErrNotFound = company.Register(2402, errors.New("not found"))
	ErrCoded    = company.Register(2403, mpreg.Errorf(2403, "card expired"))
)

// LimitError has the same name and fields in both teams.
type LimitError struct{ Max int }

func (*LimitError) Error() string { return "over the limit" }

func init() {
	_ = company.Register(2404, (*LimitError)(nil))
	_ = company.Register(2405, io.ErrShortWrite)
}
