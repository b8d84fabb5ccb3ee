package rpcerr

// FromWorker converts the error that a worker reported for the caller, and takes ownership of its details.
// The function ran, so the worker's claims about location and execution status are dropped.
func FromWorker(reported *Error) *Error {
	e := &Error{Code: reported.Code, Message: reported.Message, Executed: ExecutedYes, Details: reported.Details}
	if !e.Code.IsDefined() && e.Code < FirstApplicationCode {
		e.Code = Failed
	}
	if e.Message == "" {
		e.Message = "worker reported a failure without a message"
	}
	delete(e.Details, DetailHop)
	trimCauses(e.Details)
	if len(e.Details) == 0 {
		e.Details = nil
	}
	// The SDKs check the size of a result themselves. Unlike a node's error that a function has passed on,
	// theirs has no execution status.
	if e.Details[DetailLimit] == "message_bytes" && reported.ExecutedOmitted && e.Details[DetailCause] == nil {
		return e.AboutResult()
	}
	return e
}
