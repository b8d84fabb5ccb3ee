package rpcerr

import (
	"maps"
	"slices"
)

// A function that passes on the error of a nested call describes it in the detail "cause", whose own details may have
// a cause in turn. Every level copies and encodes that chain, so its size must not depend on the depth of the calls.
const (
	// MaxCauses is the length of the longest chain. A longer one loses its middle.
	MaxCauses = 16

	// maxCauseMessage limits the message of a cause, in bytes. Usually the outer error repeats it in full.
	maxCauseMessage = 8 << 10
)

// A cause is an error object in a chain. It may come from any program, so parts of another shape are ignored.
type cause map[string]any

func causeIn(details map[string]any) cause {
	c, _ := details[DetailCause].(map[string]any)
	return c
}

func (c cause) details() map[string]any {
	details, _ := c["details"].(map[string]any)
	return details
}

// omitted returns the number of causes that are missing between c and the next.
func (c cause) omitted() int64 {
	n, _ := c.details()[detailCausesOmitted].(int64)
	return n
}

// causesIn returns the chain that starts in details, outermost first.
func causesIn(details map[string]any) []cause {
	var chain []cause
	for c := causeIn(details); c != nil; c = causeIn(c.details()) {
		chain = append(chain, c)
	}
	return chain
}

// CauseCount returns the number of nested calls that e's details describe, which is at most [MaxCauses].
func (e *Error) CauseCount() int { return min(len(causesIn(e.Details)), MaxCauses) }

// CauseDetails returns the details of an error that passes e on. They have the types that a remote caller decodes.
func (e *Error) CauseDetails() map[string]any {
	details := map[string]any{DetailCause: map[string]any{
		"code": int64(e.Code), "message": Shorten(e.Message, maxCauseMessage), "details": e.WireDetails(),
	}}
	trimCauses(details)
	return details
}

// trimCauses replaces the chain in details with one of at most MaxCauses. It keeps both ends: the calls that the
// caller knows, and those where the error arose. Other errors share the chain, so that is not modified.
func trimCauses(details map[string]any) {
	const half = MaxCauses / 2
	chain := causesIn(details)
	if len(chain) <= MaxCauses {
		return
	}
	omitted := int64(len(chain) - MaxCauses)
	for _, c := range chain[:len(chain)-half] {
		omitted += c.omitted()
	}
	next := chain[len(chain)-half]
	for i, c := range slices.Backward(chain[:half]) {
		own := maps.Clone(c.details())
		own[DetailCause] = map[string]any(next)
		delete(own, detailCausesOmitted)
		if i == half-1 {
			own[detailCausesOmitted] = omitted
		}
		next = maps.Clone(c)
		next["details"] = own
	}
	details[DetailCause] = map[string]any(next)
}

// origin returns the function of the innermost nested call whose message e repeats unchanged, or "".
func (e *Error) origin() (function string) {
	short := Shorten(e.Message, maxCauseMessage)
	for c := causeIn(e.Details); c["message"] == e.Message || c["message"] == short; c = causeIn(c.details()) {
		if name, ok := c.details()[detailFunction].(string); ok {
			function = name
		}
	}
	return function
}

// Limit returns the name of the limit that e reports, or that a nested call reached whose error e passes on. It
// returns "" if there is none.
func (e *Error) Limit() string {
	if e.Code != ResourceExhausted {
		return ""
	}
	for details := e.Details; details != nil; details = causeIn(details).details() {
		if limit, ok := details[DetailLimit].(string); ok {
			return limit
		}
	}
	return ""
}

// sourceDetails returns the details of the innermost nested call whose error e passes on with its code, or nil.
func (e *Error) sourceDetails() (details map[string]any) {
	for c := causeIn(e.Details); c["code"] == int64(e.Code); c = causeIn(c.details()) {
		details = c.details()
	}
	return details
}

// ExecutedAtSource returns whether the call ran in which the error arose. That may be a nested call.
func (e *Error) ExecutedAtSource() Executed {
	if details := e.sourceDetails(); details != nil {
		return parseExecuted(details[detailExecuted])
	}
	return e.Executed
}

// flaggedAtSource reports whether a detail is true in the call in which the error arose.
func (e *Error) flaggedAtSource(key string) bool {
	if details := e.sourceDetails(); details != nil {
		return details[key] == true
	}
	return e.Details[key] == true
}

// ProviderIsDown reports whether e is a NotFound error that stands for an outage, as nodes of the previous release report one.
// The error may have arisen in a nested call.
func (e *Error) ProviderIsDown() bool {
	return e.Code == NotFound && (e.flaggedAtSource(DetailLost) || e.flaggedAtSource(DetailJoining))
}

// ShardMoved reports whether e has ended a stream, perhaps a nested one, because its shard has another owner.
func (e *Error) ShardMoved() bool {
	return e.Code == Unavailable && e.flaggedAtSource(DetailMoved)
}
