package session

import (
	"context"
	"errors"
	"strings"

	"github.com/mpreg/mpreg/internal/hook"
	"github.com/mpreg/mpreg/internal/logging"
	"github.com/mpreg/mpreg/internal/rpcerr"
)

// An authenticator's error may contain secrets, and any peer can provoke any number of such errors. So the peer
// gets only a generic rejection, the node's status gets a cause that is safe to show, and only the log has the full
// text. Warnings in the log are throttled.

// maxRejectionLogs limits the warnings per host and hour. Throttling by root cause is not enough for an
// authenticator whose innermost errors differ each time.
const maxRejectionLogs = 16

// rejectCredentials logs an authenticator's error, notifies observers, and returns the rejection for the peer at
// addr.
func (m *Manager) rejectCredentials(ctx context.Context, addr string, err error) *rpcerr.Error {
	m.logRejection(ctx, addr, err)
	rejection := rpcerr.New(rpcerr.Unauthenticated, rpcerr.ExecutedNo, "invalid credentials")
	if errors.Is(err, hook.ErrCannotVerify) {
		rejection = rpcerr.New(rpcerr.Unavailable, rpcerr.ExecutedNo, "cannot verify credentials now; retry later")
	}
	m.node.ReportRejection(ctx, hook.Event{Peer: addr, Err: m.publicCause(err)}, "", rejection)
	return rejection
}

// missingToken returns the rejection of a peer that has the credentials c, and wants something without having sent a token.
// Only now is certificateErr logged, because until then the certificate may have been meant to accompany a token. message says
// how to send one.
func (m *Manager) missingToken(ctx context.Context, c *hook.Credentials, certificateErr error, message string) *rpcerr.Error {
	switch o := &m.node.Options; {
	case certificateErr != nil:
		m.logRejection(ctx, c.RemoteAddr, certificateErr)
		cause := "the client certificate identifies no known caller"
		if o.AuthenticatesByAccessFile() { // its errors name only the peer's own certificate
			cause = logging.TruncateTo(rootCauses(certificateErr), maxRejectionBytes)
		}
		message = cause + ", and there is no token; " + message
	case o.ClientCAs != nil && !hasVerifiedCertificate(c.TLS) && o.AuthenticatesByAccessFile():
		message = "there is no token, and no certificate from a CA that the node trusts; " + message
	case hasVerifiedCertificate(c.TLS) && !o.CertificateSuffices():
		message = "a certificate can replace the token only if the node has MPREG_TLS_CLIENT_CA or mpreg.WithClientCAs; " + message
	}
	return rpcerr.New(rpcerr.Unauthenticated, rpcerr.ExecutedNo, "authentication required: %s", message)
}

// logRejection logs why the authenticator has rejected the peer at addr.
func (m *Manager) logRejection(ctx context.Context, addr string, err error) {
	log := m.node.Log.DebugContext
	if m.isNewRejection(addr, err) {
		log = m.node.Log.WarnContext
	}
	log(ctx, "credentials rejected (logged at most once an hour)",
		"peer", addr, "err", logging.TruncateTo(err.Error(), maxRejectionBytes))
}

// isNewRejection reports whether to warn that an authenticator rejected the peer at addr with err, and records the
// warning in the log throttle. Each host gets one warning an hour per root cause, up to maxRejectionLogs.
func (m *Manager) isNewRejection(addr string, err error) bool {
	host := logging.HostOf(addr)
	throttle := &m.node.LogThrottle
	if !throttle.AllowUntrusted("credentials " + host + " " + rootCauses(err)) {
		return false
	}
	return throttle.AllowUntrustedN("credentials of "+host, maxRejectionLogs)
}

// rootCauses returns the text of the innermost errors of err. It omits the details that their wrappers add, such
// as a token's age or key ID.
func rootCauses(err error) string {
	if inner := errors.Unwrap(err); inner != nil {
		return rootCauses(inner)
	}
	joined, ok := err.(interface{ Unwrap() []error })
	if !ok {
		return err.Error()
	}
	var causes []string
	for _, inner := range joined.Unwrap() {
		if inner != nil {
			causes = append(causes, rootCauses(inner))
		}
	}
	return strings.Join(causes, "; ")
}

// publicCause returns what the node's status may show of an authenticator's error. The error of an application's own
// authenticator may quote a token.
func (m *Manager) publicCause(err error) error {
	if !m.node.Options.AuthenticatesByAccessFile() {
		return errors.New(`the authenticator returned an error; see "credentials rejected" in the log`)
	}
	return errors.New(rootCauses(err))
}
