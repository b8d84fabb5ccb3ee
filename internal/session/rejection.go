package session

import (
	"context"
	"errors"
	"strings"

	"github.com/mpreg/mpreg/internal/hook"
	"github.com/mpreg/mpreg/internal/logging"
	"github.com/mpreg/mpreg/internal/rpcerr"
)

// maxRejectionLogs limits the warnings per host and hour, for authenticators whose root causes vary too.
const maxRejectionLogs = 16

// rejectCredentials reports an authenticator's error, and returns the rejection for the peer at addr. Only the log
// has the error's text.
func (m *Manager) rejectCredentials(ctx context.Context, addr string, err error) *rpcerr.Error {
	log := m.node.Log.DebugContext
	if m.isNewRejection(addr, err) {
		log = m.node.Log.WarnContext
	}
	log(ctx, "credentials rejected (logged at most once an hour)",
		"peer", addr, "err", logging.TruncateTo(err.Error(), maxRejectionBytes))
	rejection := rpcerr.New(rpcerr.Unauthenticated, rpcerr.ExecutedNo, "invalid credentials")
	if errors.Is(err, hook.ErrCannotVerify) {
		rejection = rpcerr.New(rpcerr.Unavailable, rpcerr.ExecutedNo, "cannot verify credentials now; retry later")
	}
	m.node.ReportRejection(ctx, hook.Event{Peer: addr, Err: m.publicCause(err)}, "", rejection)
	return rejection
}

// isNewRejection reports whether to warn that an authenticator rejected the peer at addr with err.
func (m *Manager) isNewRejection(addr string, err error) bool {
	host, throttle := logging.HostOf(addr), &m.node.LogThrottle
	return throttle.AllowUntrusted("credentials "+host+" "+rootCauses(err)) &&
		throttle.AllowUntrustedN("credentials of "+host, maxRejectionLogs)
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
