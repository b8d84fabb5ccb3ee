package session

import (
	"context"
	"net"
	"net/http"
	"net/netip"
	"net/url"
	"strings"

	"github.com/mpreg/mpreg/internal/hook"
	"github.com/mpreg/mpreg/internal/logging"
	"github.com/mpreg/mpreg/internal/rpcerr"
)

// A node without authentication serves only its own machine, unless it has Config.Insecure. This file looks for signs
// that a peer is elsewhere. A sign is a clause for an error message, and is empty if there is none.

// servesOnlyOwnMachine reports whether a peer must be on the node's machine.
func (m *Manager) servesOnlyOwnMachine() bool {
	return m.node.Options.ServesOnlyOwnMachine(&m.node.Config)
}

// rejectRemote logs that the peer at addr is not served, notifies observers, and returns the rejection.
func (m *Manager) rejectRemote(ctx context.Context, addr, sign string) *rpcerr.Error {
	rejection := remoteError(sign)
	m.node.WarnThrottled(m.node.Log, addr, "caller rejected because it may be on another machine (logged at most once an hour per host)",
		"peer", addr, "err", rejection.Message)
	m.node.ReportRejection(ctx, hook.Event{Peer: addr}, "", rejection)
	return rejection
}

// remoteError puts the remedy before the sign, because Go clients show only the first 200 bytes of a failed handshake.
func remoteError(sign string) *rpcerr.Error {
	return rpcerr.New(rpcerr.PermissionDenied, rpcerr.ExecutedNo, "a node without authentication serves only its own machine, at localhost; "+
		"start it with MPREG_TOKEN_FILE, or with MPREG_INSECURE=true (Config.Insecure); %s", sign)
}

// httptestAddr is the address that httptest.NewRequest makes up. It is reserved for documentation, so no real peer has it.
const httptestAddr = "192.0.2.1:1234"

// remoteRequest returns a sign that r comes from another machine.
func remoteRequest(r *http.Request) string {
	addr, dialed := r.RemoteAddr, r.Context().Value(http.LocalAddrContextKey)
	if addr == httptestAddr && dialed == nil { // made in this process
		addr = ""
	}
	if sign := remotePeer(addr, r.Header); sign != "" {
		return sign
	}
	// A middleware may have taken RemoteAddr from a header, which anyone can send.
	if own, ok := dialed.(*net.TCPAddr); ok && !own.IP.IsLoopback() {
		return "the caller has dialed " + own.IP.String()
	}
	// A proxy that adds no header usually keeps the host. Without an IP connection, clients make one up.
	if _, overIP := ipOf(addr); overIP && !isLocalHost(r.Host) {
		return "the caller has dialed " + logging.Truncate(r.Host)
	}
	return ""
}

// remotePeer returns a sign that the peer at addr, or the caller for which it is a proxy, is on another machine. An addr
// without an IP address, such as that of a Unix socket, is local.
func remotePeer(addr string, header http.Header) string {
	if ip, ok := ipOf(addr); ok && !ip.IsLoopback() {
		return "the peer is at " + ip.String()
	}
	callers := forwardedFor(header)
	for _, caller := range callers { // all of them, because a caller can add entries but cannot remove those of a proxy
		if ip, _ := ipOf(caller); !ip.IsLoopback() {
			return "a proxy forwards for " + logging.Truncate(caller)
		}
	}
	for _, name := range []string{"Forwarded", "X-Forwarded-Host", "X-Forwarded-Proto", "Via"} {
		if len(callers) == 0 && header[name] != nil {
			return "a proxy sent " + name + " but no address"
		}
	}
	return ""
}

// forwardedFor returns the addresses that proxies have reported for a caller.
func forwardedFor(header http.Header) (callers []string) {
	for _, name := range []string{"X-Forwarded-For", "X-Real-Ip", "Forwarded"} {
		for _, value := range header[name] {
			for field := range strings.FieldsFuncSeq(value, func(c rune) bool { return strings.ContainsRune(",; \t", c) }) {
				if caller, ok := strings.CutPrefix(strings.ToLower(field), "for="); ok || name != "Forwarded" {
					callers = append(callers, strings.Trim(caller, `"`))
				}
			}
		}
	}
	return callers
}

// ipOf parses an IP address that may have a port.
func ipOf(addr string) (netip.Addr, bool) {
	if withPort, err := netip.ParseAddrPort(addr); err == nil {
		return withPort.Addr(), true
	}
	ip, err := netip.ParseAddr(strings.Trim(addr, "[]"))
	return ip, err == nil
}

// isLocalHost reports whether a Host header has a name that only leads to this machine. RFC 6761 reserves the two
// domains, so they name no public site.
func isLocalHost(header string) bool {
	if ip, ok := ipOf(header); ok {
		return ip.IsLoopback() || ip.IsUnspecified()
	}
	name := "." + strings.TrimSuffix(strings.ToLower((&url.URL{Host: header}).Hostname()), ".")
	return name == "." || strings.HasSuffix(name, ".localhost") || strings.HasSuffix(name, ".test")
}
