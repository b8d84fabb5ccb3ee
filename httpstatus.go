package mpreg

import (
	"context"
	"errors"
	"net/http"

	"github.com/mpreg/mpreg/internal/apperr"
	"github.com/mpreg/mpreg/internal/httpapi"
	"github.com/mpreg/mpreg/internal/rpcerr"
)

// HTTPStatus returns the status with which your own HTTP handler should respond when a call or
// [Server.ClientFor] has failed with err, which may be wrapped:
//
//	200  err is nil
//	400  InvalidArgument, InvalidRequest
//	401  Unauthenticated
//	403  PermissionDenied
//	404  NotFound that a function has returned, as for a missing record
//	413  ResourceExhausted for a limit on size, and http.MaxBytesError
//	421  WrongCluster
//	422  an application's own code
//	429  any other ResourceExhausted
//	500  Failed, Internal, and errors without a code
//	503  Unavailable, Canceled, and NotFound for a function that has no provider
//	504  DeadlineExceeded
//
// The node's own HTTP routes differ in one case: they respond with 404 for a function that has no
// provider, because the caller named that function in the URL. HTTPStatus returns 503, because to
// the users of your handler a missing provider means that a service is down.
func HTTPStatus(err error) int {
	if err == nil {
		return http.StatusOK
	}
	if _, ok := errors.AsType[*http.MaxBytesError](err); ok {
		return http.StatusRequestEntityTooLarge
	}
	e, ok := rpcerr.Find(err)
	if !ok {
		e = &rpcerr.Error{Code: codeOfPlainError(err)}
	}
	neverProvided := e.Code == rpcerr.NotFound && e.ExecutedAtSource() == rpcerr.ExecutedNo
	if neverProvided || e.ProviderIsDown() {
		return http.StatusServiceUnavailable
	}
	return httpapi.StatusOf(e)
}

// codeOfPlainError returns the code for an error that wraps no *[Error].
func codeOfPlainError(err error) rpcerr.Code {
	if code, ok := rpcerr.FindCode(err); ok {
		return code
	}
	switch {
	case errors.Is(err, context.DeadlineExceeded):
		return rpcerr.DeadlineExceeded
	case errors.Is(err, context.Canceled):
		return rpcerr.Canceled
	}
	return apperr.CodeFor(err)
}
