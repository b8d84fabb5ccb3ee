package rpcerr

import "strings"

// Shorten returns text if it has at most limit bytes, and otherwise a copy of its start that ends in an ellipsis.
func Shorten(text string, limit int) string {
	const ellipsis = "…"
	if len(text) <= limit {
		return text
	}
	return strings.ToValidUTF8(text[:limit-len(ellipsis)], "") + ellipsis
}

// Omitted returns an error with only the code and execution status of e, for a list that has no room for more.
func (e *Error) Omitted() *Error {
	return &Error{Code: e.Code, Executed: e.Executed, Message: "message omitted: too many failures"}
}
