package apperr

import "github.com/mpreg/mpreg/internal/rpcerr"

// DetailOutput is the detail with the sealed output of a failed exact call; see package exact.
const DetailOutput = "mpreg_output"

// Output returns the first [DetailOutput] in err's tree that belongs to a call of function, or nil. An interceptor's error
// has its own details, but may wrap the error with the output.
//
// On the provider, function is empty, as it is in the method's error. The search then skips the errors of nested calls.
func Output(err error, function string) any {
	if rpcerr.IsPublic(err) {
		e, _ := rpcerr.Find(err)
		if e == nil || function == "" && e.Function != "" {
			return nil
		}
		if sealed := e.Details[DetailOutput]; sealed != nil && e.Function == function {
			return sealed
		}
	}
	switch err := err.(type) { //nolint:errorlint // this is the traversal
	case *maskedError:
		return Output(err.err, function)
	case interface{ Unwrap() error }:
		return Output(err.Unwrap(), function)
	case interface{ Unwrap() []error }:
		for _, part := range err.Unwrap() {
			if sealed := Output(part, function); sealed != nil {
				return sealed
			}
		}
	}
	return nil
}
