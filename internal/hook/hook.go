package hook

import (
	"context"
	"crypto/tls"
	"net/http"
	"time"

	"github.com/mpreg/mpreg/codec"
)

// Invocation mirrors mpreg.Invocation.
type Invocation struct {
	Function  string
	Command   string
	Locs      []string
	Args      []codec.Value
	Kwargs    map[string]codec.Value
	OfferLocs []string
	Headers   map[string]string
	Stream    bool
}

// Invoker mirrors mpreg.Invoker.
type Invoker func(context.Context, *Invocation) (codec.Value, error)

// Credentials mirrors mpreg.Credentials.
type Credentials struct {
	Token      string
	RemoteAddr string
	TLS        *tls.ConnectionState
	Headers    *http.Header
}

// Identity mirrors mpreg.Identity.
type Identity struct {
	Name    string
	Claims  map[string]string
	Node    bool
	Worker  bool
	Expires time.Time
	Recheck time.Duration
}

// Authenticator mirrors mpreg.Authenticator.
type Authenticator func(context.Context, Credentials) (Identity, error)

// Authorizer mirrors mpreg.Authorizer.
type Authorizer func(context.Context, *Invocation) error

// An EntryCall is what a [Policy] decides on. Its fields are as in an [Invocation].
type EntryCall struct {
	Caller    string // the name of its identity
	Function  string
	Locs      []string
	OfferLocs []string
	Args      []codec.Value
}

// A Policy is an entry authorizer that is not application code; the options of package access have one. It neither
// changes nor retains the call, so the request's memory can be reused.
//
// It returns nil to allow the call. To reject or to log it, it returns an authorizer, which is treated like any other
// but must not change the headers.
type Policy func(EntryCall) (finish Authorizer)

// EventKind mirrors mpreg.EventKind.
type EventKind string

// These mirror the constants of package mpreg.
const (
	RequestStarted  EventKind = "request_started"
	RequestEnded    EventKind = "request_ended"
	RequestRefused  EventKind = "request_refused"
	CommandStarted  EventKind = "started"
	CommandFinished EventKind = "finished"
	CommandFailed   EventKind = "failed"
)

// Event mirrors mpreg.Event.
type Event struct {
	Kind          EventKind
	Request       string
	Peer          string
	PeerID        string
	Command       string
	Function      string
	Node          string
	NodeID        string
	Time          time.Time
	Duration      time.Duration
	Bytes         int
	Err           error
	ArgumentBytes int
}

// Observer mirrors mpreg.Observer.
type Observer func(context.Context, Event)

// A ListFilter limits which functions a node reveals to a caller. The options of package access implement it,
// because an interceptor for a few built-in functions would make every call slower.
type ListFilter interface {
	// MayList returns the test for the functions that a caller may see, or nil for all. The entry
	// authorizer must deny calls of the others.
	MayList(caller string) func(function string) bool

	// Allows reports whether a caller may still call a registration with the given locs. It counts and logs nothing.
	Allows(caller, function string, locs []string) bool
}

// An AuditLog is written in the background. The options of package access implement it.
type AuditLog interface {
	// Dropped returns the number of records that were not written.
	Dropped() int64

	// Flush waits briefly for the queued records to be written, and drops those that are not.
	Flush()
}
