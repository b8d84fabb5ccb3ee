package hook

import "github.com/mpreg/mpreg/codec"

// An AccessFile is what a node uses of package access, which the root package must not import.
type AccessFile interface {
	AccessRules

	// Decide authorizes a call that enters the cluster. Unlike an [Authorizer], it neither changes nor retains
	// the call, so the request's memory can be reused.
	//
	// Decide returns nil to allow the call. To reject or to log the call, it returns an authorizer, which is
	// treated like any other but must not change the headers.
	Decide(EntryCall) (finish Authorizer)
}

// AccessRules has the methods of an [AccessFile] that need no conversion from public types.
type AccessRules interface {
	// MayList returns the test for the functions that a caller may see, or nil for all.
	MayList(caller string) func(function string) bool

	// MayDescribeAll reports whether a caller may describe every function. Being allowed to list them is not enough.
	MayDescribeAll(caller string) bool

	// Allows reports whether a caller may still call a registration with the given locs. It counts and logs nothing.
	Allows(caller, function string, locs []string) bool

	// Preauthorize allows a call of a registration with the given locs shortly before its arguments exist. It reports false,
	// and counts and logs nothing, if the call has to go through Decide: the file may reject it, or must log it.
	//
	// The permit is nil if the caller has no rate limit.
	Preauthorize(caller, function string, locs []string) (permit Permit, ok bool)

	// Stale reports whether the current contents of the file are not fully in effect.
	Stale() bool

	// Audit returns the log of the file's decisions.
	Audit() AuditLog
}

// A Permit reserves one call in a rate limit.
type Permit interface {
	// Settle ends the reservation, and counts the call if it was used. It must be called exactly once.
	Settle(used bool)
}

// An EntryCall is what an [AccessFile] decides on. Its fields are as in an [Invocation].
type EntryCall struct {
	Caller    string // the name of the caller's identity
	Function  string
	Locs      []string
	OfferLocs []string
	Args      []codec.Value
}

// An AuditLog is written in the background.
type AuditLog interface {
	// Dropped returns the number of records that were not written.
	Dropped() int64

	// Flush waits briefly for the queued records to be written, and drops those that are not.
	Flush()
}
