package rpcerr

import (
	"maps"
	"strings"
)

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

// DetailRepeats is the detail that lists the application errors after the first of each code; see package apperr.
const DetailRepeats = "wraps_more"

// WithoutRepeats returns e without [DetailRepeats], which is the first thing to omit from an error that is too large.
// It returns e itself if e lacks that detail.
func (e *Error) WithoutRepeats() *Error {
	if _, ok := e.Details[DetailRepeats]; !ok {
		return e
	}
	short := *e
	short.Details = maps.Clone(e.Details)
	delete(short.Details, DetailRepeats)
	return &short
}
