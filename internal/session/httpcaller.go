package session

import (
	"context"
	"crypto/tls"
	"maps"
	"net/http"
	"slices"
	"sync/atomic"
	"time"

	"github.com/mpreg/mpreg/internal/admission"
	"github.com/mpreg/mpreg/internal/config"
	"github.com/mpreg/mpreg/internal/engine/job"
	"github.com/mpreg/mpreg/internal/hook"
	"github.com/mpreg/mpreg/internal/logging"
	"github.com/mpreg/mpreg/internal/rpcerr"
)

// An HTTPCaller is the authenticated sender of an HTTP request. It holds no resources, and is safe for concurrent use.
type HTTPCaller struct {
	manager   *Manager
	tls       *tls.ConnectionState      // of the request; the credentials may have a copy
	principal atomic.Pointer[principal] // the result of the latest successful check; never nil
}

// Authenticate checks the origin, credentials and host of an HTTP request. It returns the caller, or a rejection
// and its HTTP status.
//
// The Host header is checked only on a node without an authenticator. There, a foreign web page could otherwise
// call the node by pointing its own domain at the node's address (DNS rebinding).
func (m *Manager) Authenticate(r *http.Request, entrance Entrance) (caller *HTTPCaller, status int, rejection *rpcerr.Error) {
	if !m.node.Configured() {
		return nil, http.StatusServiceUnavailable, rpcerr.ErrNotServing
	}
	if e := m.CheckOrigin(r); e != nil {
		return nil, http.StatusForbidden, e
	}
	verified := m.withOwnVerification(r)
	p, rejection, certificateErr := m.identify(verified, entrance)
	switch {
	case rejection != nil:
		return nil, rejection.Code.HTTPStatus(), rejection
	case p == nil:
		status = http.StatusUnauthorized
		rejection = m.missingToken(r.Context(), new(credentialsOf(verified)), certificateErr, howToSendToken(r))
	case m.node.Options.Authenticate == nil && !m.allowsHost(r.Host):
		status = http.StatusMisdirectedRequest
		rejection = unknownHostError(r.Host)
	default:
		caller = &HTTPCaller{manager: m, tls: r.TLS}
		caller.principal.Store(p)
		return caller, http.StatusOK, nil
	}
	m.node.ReportRejection(r.Context(), hook.Event{Peer: r.RemoteAddr}, "", rejection)
	return nil, status, rejection
}

// howToSendToken returns the advice for a request without a token.
func howToSendToken(r *http.Request) string {
	message := "send a token in the Authorization header"
	if r.Header.Get("Cookie") != "" {
		message += ", as Authorization: Bearer TOKEN; the node reads no cookies, so to accept a session cookie, " +
			"copy its value to that header in a middleware (see docs/guides/web-services.md)"
	}
	return message
}

// httptestHost is the host that httptest.NewRequest uses if it is given only a path.
const httptestHost = "example.com"

// unknownHostError returns the rejection of a request that may come from DNS rebinding.
func unknownHostError(host string) *rpcerr.Error {
	alternative := "connect by IP address"
	if host == httptestHost {
		alternative = "in a test, pass httptest.NewRequest a URL that begins with http://localhost/"
	}
	return rpcerr.New(rpcerr.PermissionDenied, rpcerr.ExecutedNo, "unrecognized host %s: add its URL to %s or %s, or %s",
		logging.Truncate(host), config.EnvVar("AdvertisedURLs"), config.EnvVar("AllowedOrigins"), alternative)
}

// Origin returns the origin of a request from the address peer, with the identity from the latest successful check of
// the caller's credentials. quota may be nil.
func (c *HTTPCaller) Origin(peer string, quota *admission.Quota) job.Origin {
	return c.principal.Load().origin(peer, quota)
}

// MatchesRequest reports whether r came on the same connection, and with the same token and headers, as the request with
// which the caller was authenticated. It is false on a node without an authenticator, which keeps no credentials.
func (c *HTTPCaller) MatchesRequest(r *http.Request) bool {
	a, b := c.principal.Load().credentials, credentialsOf(r)
	if a.Headers == nil {
		return false
	}
	sameConnection := a.RemoteAddr == b.RemoteAddr && c.tls == r.TLS
	return sameConnection && a.Token == b.Token && maps.EqualFunc(*a.Headers, *b.Headers, slices.Equal)
}

// Check returns a rejection if the caller may no longer start a request. It calls the authenticator only if
// Identity.Recheck has passed, or the access file has changed.
func (c *HTTPCaller) Check(ctx context.Context) *rpcerr.Error {
	p := c.principal.Load()
	switch {
	case reached(p.identity.Expires):
		rejection := rpcerr.New(rpcerr.Unauthenticated, rpcerr.ExecutedNo, "caller's credentials have expired")
		c.manager.node.ReportRejection(ctx, hook.Event{Peer: p.credentials.RemoteAddr}, "", rejection)
		return rejection
	case reached(p.recheckAt):
		renewed, rejection := c.manager.verify(ctx, p.credentials)
		if rejection != nil {
			return rejection
		}
		c.principal.Store(renewed)
	case p.outdated():
		renewed, err := renewAfterReload(ctx, p, c.manager.renew)
		if err != nil {
			return c.manager.rejectCredentials(ctx, p.credentials.RemoteAddr, err)
		}
		c.principal.CompareAndSwap(p, renewed)
	}
	return nil
}

// CancelOnExpiry returns a context that is canceled if it outlasts the caller's credentials by DrainTimeout.
// Call stop exactly once.
func (c *HTTPCaller) CancelOnExpiry(ctx context.Context) (_ context.Context, stop func()) {
	d, expires := c.principal.Load().nextCheck()
	if !expires {
		return ctx, func() {}
	}
	ctx, cancel := context.WithCancelCause(ctx)
	done := make(chan struct{})
	timer := time.AfterFunc(d, func() { // most requests end sooner, and need no goroutine
		defer close(done)
		if expired := c.awaitExpiry(ctx); !expired {
			return
		}
		if elapsed := sleep(ctx, c.manager.node.Config.DrainTimeout); elapsed {
			cancel(errExpired.AsCause())
		}
	})
	return ctx, func() {
		cancel(nil)
		if !timer.Stop() {
			<-done
		}
	}
}

// awaitExpiry renews the caller's credentials whenever a check is due, and returns true when a renewal fails. It
// returns false if ctx is done while it waits for the next check, or if the credentials become valid forever.
func (c *HTTPCaller) awaitExpiry(ctx context.Context) bool {
	for {
		p := c.principal.Load()
		d, expires := p.nextCheck()
		if !expires {
			return false
		}
		if elapsed := sleep(ctx, d); !elapsed {
			return false
		}
		if c.principal.Load() != p {
			continue // another request of the caller has renewed the credentials
		}
		renewed, err := c.manager.renew(ctx, p)
		if err != nil {
			return true
		}
		c.principal.Store(renewed)
	}
}

// sleep waits for d, and reports false if ctx is done first.
func sleep(ctx context.Context, d time.Duration) bool {
	select {
	case <-time.After(d):
		return true
	case <-ctx.Done():
		return false
	}
}
