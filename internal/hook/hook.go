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
