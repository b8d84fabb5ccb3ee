package hook

import (
	"context"
	"crypto/tls"
	"net/http"
	"time"

	"github.com/mpreg/mpreg/codec"
)

// Invocation is documented at mpreg.Invocation.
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

// Invoker is documented at mpreg.Invoker.
type Invoker func(context.Context, *Invocation) (codec.Value, error)

// Credentials is documented at mpreg.Credentials.
type Credentials struct {
	Token      string
	RemoteAddr string
	TLS        *tls.ConnectionState
	Headers    *http.Header
}

// Identity is documented at mpreg.Identity.
type Identity struct {
	Name    string
	Claims  map[string]string
	Node    bool
	Worker  bool
	Expires time.Time
	Recheck time.Duration
}

// Authenticator is documented at mpreg.Authenticator.
type Authenticator func(context.Context, Credentials) (Identity, error)

// Authorizer is documented at mpreg.Authorizer.
type Authorizer func(context.Context, *Invocation) error

// EventKind is documented at mpreg.EventKind.
type EventKind string

// These have the values of the constants of package mpreg.
const (
	RequestStarted  EventKind = "request_started"
	RequestEnded    EventKind = "request_ended"
	RequestRefused  EventKind = "request_refused"
	CommandStarted  EventKind = "started"
	CommandFinished EventKind = "finished"
	CommandFailed   EventKind = "failed"
)

// Event is documented at mpreg.Event.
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

// Observer is documented at mpreg.Observer.
type Observer func(context.Context, Event)
