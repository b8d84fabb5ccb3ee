package rpcerr

// AboutResult returns a copy of e that is marked as an error about a result. Such errors share their
// codes with errors about arguments, but are not the fault of whoever supplied the arguments.
func (e *Error) AboutResult() *Error { return e.WithDetail(DetailBadResult, true) }

// IsAboutResult reports whether e is about a result that is missing, too large or of the wrong type.
// The error may have arisen in a nested call.
func (e *Error) IsAboutResult() bool {
	details := e.sourceDetails()
	if details == nil {
		details = e.Details
	}
	if marked, ok := details[DetailBadResult].(bool); ok {
		return marked
	}
	// Two kinds of errors need no mark, because their other details identify them.
	badReference := e.Code == InvalidArgument && details[DetailPlace] != nil && details[DetailReference] != nil
	tooLarge := e.Limit() == "result_bytes"
	return badReference || tooLarge
}
