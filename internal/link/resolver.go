package link

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net"
	"net/netip"
	"strings"
	"sync"
	"time"
)

const (
	// lookupTimeout limits a lookup. Querying three nameservers twice with a 5 s timeout
	// takes 30 s, and as long again per search domain. No caller waits that long, but
	// later callers use the result.
	lookupTimeout = 2 * time.Minute

	// maxCachedHosts limits the size of the cache.
	maxCachedHosts = 1024
)

// Resolver resolves host names and caches the results. When the first of several
// nameservers is down, lookups succeed but take 5 s or more. So a lookup outlives its
// callers, to serve their next attempt, and cached addresses are used if it takes longer
// than [Stagger]. A Resolver is safe for concurrent use.
type Resolver struct {
	ctx    context.Context
	start  func(func())
	lookup func(ctx context.Context, host string) ([]string, error)

	mu    sync.Mutex
	hosts map[string]*hostEntry
}

// hostEntry is a cache entry, guarded by the Resolver's mutex.
type hostEntry struct {
	addresses []string // the result of the last successful lookup
	inFlight  *lookup  // the lookup in progress, or nil
}

// lookup is one DNS query.
type lookup struct {
	done      chan struct{} // closed when the fields below are set
	addresses []string
	err       error
}

// NewResolver returns a Resolver with an empty cache. ctx cancels its lookups. start runs
// them and owns their goroutines. If resolve is nil, the system resolver is used.
func NewResolver(ctx context.Context, start func(func()), resolve func(ctx context.Context, host string) ([]string, error)) *Resolver {
	if resolve == nil {
		resolve = net.DefaultResolver.LookupHost
	}
	return &Resolver{ctx: ctx, start: start, lookup: resolve, hosts: make(map[string]*hostEntry)}
}

// resolve returns the addresses of host in dial order. An IP address is returned as is.
func (r *Resolver) resolve(ctx context.Context, host string) ([]string, error) {
	if _, err := netip.ParseAddr(host); err == nil {
		return []string{host}, nil
	}
	if strings.ContainsAny(host, ":;,| ") { // for example, two URLs mistaken for one
		return nil, dialOpError(&net.AddrError{Err: "invalid hostname", Addr: host})
	}
	query, cached := r.startLookup(host)
	var useCache <-chan time.Time // nil if nothing is cached
	if cached != nil {
		timer := time.NewTimer(Stagger)
		defer timer.Stop()
		useCache = timer.C
	}
	select {
	case <-query.done:
		if query.err == nil {
			return query.addresses, nil
		}
		if cached != nil && !isNotFound(query.err) { // an inconclusive failure does not invalidate the cache
			return cached, nil
		}
		return nil, dialOpError(query.err)
	case <-useCache:
		return cached, nil
	case <-ctx.Done():
		return nil, fmt.Errorf("DNS lookup of %q still pending: %w", host, context.Cause(ctx))
	}
}

// dialOpError wraps a resolution error as a [net.Dialer] does.
func dialOpError(err error) error { return &net.OpError{Op: "dial", Net: "tcp", Err: err} }

// isNotFound reports whether the name is known not to exist. Other errors are inconclusive.
func isNotFound(err error) bool {
	e, ok := errors.AsType[*net.DNSError](err)
	return ok && e.IsNotFound
}

// startLookup joins or starts a lookup of host, and also returns its cached addresses. The cache is only a fallback, so
// a cached host is looked up too. If a new host finds the cache full, all entries without a lookup in progress are
// evicted.
func (r *Resolver) startLookup(host string) (query *lookup, cached []string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	entry := r.hosts[host]
	if entry == nil {
		if len(r.hosts) >= maxCachedHosts {
			maps.DeleteFunc(r.hosts, func(_ string, other *hostEntry) bool { return other.inFlight == nil })
		}
		entry = new(hostEntry)
		r.hosts[host] = entry
	}
	if entry.inFlight == nil {
		l := &lookup{done: make(chan struct{})}
		entry.inFlight = l
		r.start(func() {
			ctx, cancel := context.WithTimeout(r.ctx, lookupTimeout)
			defer cancel()
			addresses, err := r.lookup(ctx, host)
			l.addresses = interleaveFamilies(addresses)
			l.err = err
			r.mu.Lock()
			entry.inFlight = nil
			if err == nil {
				entry.addresses = l.addresses
			}
			r.mu.Unlock()
			close(l.done)
		})
	}
	return entry.inFlight, entry.addresses
}

// interleaveFamilies alternates IPv4 and IPv6 addresses, as RFC 8305, section 4,
// recommends: a host may have many unreachable IPv6 addresses.
func interleaveFamilies(addresses []string) []string {
	var families [2][]string // index 0 is the family of the first address
	for _, a := range addresses {
		i := 0
		if isIPv6(a) != isIPv6(addresses[0]) {
			i = 1
		}
		families[i] = append(families[i], a)
	}
	all := make([]string, 0, len(addresses))
	for i := range max(len(families[0]), len(families[1])) {
		for _, family := range families {
			if i < len(family) {
				all = append(all, family[i])
			}
		}
	}
	return all
}

func isIPv6(address string) bool {
	a, err := netip.ParseAddr(address)
	return err == nil && a.Is6() && !a.Is4In6()
}
