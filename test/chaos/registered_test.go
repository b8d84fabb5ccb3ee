package chaos_test

import (
	"errors"
	"io"
	"net"
	"slices"

	"github.com/mpreg/mpreg"
)

// eofCode is the code of io.EOF.
const eofCode mpreg.Code = 2003

// An ownError is the error of work that was told to fail. It wraps io.EOF, as does the error of a
// lost connection.
type ownError struct {
	Key string `json:"key"`
}

func (e *ownError) Error() string { return e.Key + " was told to fail" }

func (*ownError) Unwrap() error { return io.EOF }

// networkErrors occur under faults, and no function returns them.
var networkErrors = []error{io.ErrUnexpectedEOF, io.ErrClosedPipe, net.ErrClosed}

func registerErrors() {
	mpreg.RegisterError(ownCode, (*ownError)(nil))
	mpreg.RegisterError(eofCode, io.EOF)
	mpreg.RegisterError(2004, (*net.OpError)(nil))
	for i, err := range networkErrors {
		mpreg.RegisterError(2005+mpreg.Code(i), err)
	}
}

// judgeRegistered checks that the error of a call matches exactly the registered errors that a
// function returned.
func (c *call) judgeRegistered() {
	failed := c.err.Code == ownCode
	if errors.Is(c.err, eofCode) != failed {
		c.wrong(untrue, "it matches the code of io.EOF: %v", !failed)
	}
	if c.route != "" {
		return // an HTTP caller has only codes and details
	}
	own, isOwn := errors.AsType[*ownError](c.err)
	if isEOF := errors.Is(c.err, io.EOF); isOwn != failed || isEOF != failed {
		c.wrong(untrue, "it matches an ownError: %v, and io.EOF: %v", isOwn, isEOF)
	}
	if isOwn && !slices.ContainsFunc(c.graph.commands, func(cmd command) bool { return cmd.work.Fails && cmd.work.Key == own.Key }) {
		c.wrong(untrue, "%q was not told to fail", own.Key)
	}
	_, isNetwork := errors.AsType[*net.OpError](c.err)
	if isNetwork || slices.ContainsFunc(networkErrors, func(err error) bool { return errors.Is(c.err, err) }) {
		c.wrong(untrue, "it matches a registered error that no function returned")
	}
}
