package access

import (
	"cmp"
	"context"
	"crypto/x509"
	"log/slog"
	"slices"
	"sync"
	"time"

	limits "golang.org/x/time/rate"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/codec"
)

// recheck is how often a connection's credentials are checked against the current file.
const recheck = 30 * time.Second

// guard enforces an access file on one node.
type guard struct {
	file  *File
	audit *audit
	log   *slog.Logger

	mu    sync.Mutex
	rates map[string]*rate // by caller name
}

// rate is a caller's rate limiter. It survives reloads that do not change its settings.
type rate struct {
	*limits.Limiter
	perSecond float64
	burst     int
}

// authenticate is the node's [mpreg.Authenticator].
func (g *guard) authenticate(_ context.Context, c mpreg.Credentials) (mpreg.Identity, error) {
	var certificate *x509.Certificate
	if c.TLS != nil && len(c.TLS.VerifiedChains) > 0 {
		certificate = c.TLS.PeerCertificates[0]
	}
	found, err := g.file.source.Latest(g.log).identify(c.Token, certificate)
	if err != nil {
		return mpreg.Identity{}, err
	}
	identity := mpreg.Identity{Name: found.Name, Claims: found.claims, Node: found.Node, Worker: found.Offer, Recheck: recheck}
	if found.until > 0 {
		identity.Expires = time.Unix(found.until, 0)
	}
	return identity, nil
}

// authorize is the node's entry authorizer.
func (g *guard) authorize(ctx context.Context, inv *mpreg.Invocation) error {
	info := mpreg.InfoFromContext(ctx)
	name, p := info.Identity.Name, g.file.source.Latest(g.log)
	locs := inv.OfferLocs
	if locs == nil {
		locs = inv.Locs
	}
	v := p.decide(name, inv.Function, locs)
	if v.allowed && inv.Function == "mpreg.describe" && firstMatch(p.byName[name].Call, inv.Function) == "" {
		v = p.mayDescribe(name, inv.Args)
	}
	if !v.allowed {
		g.audit.write(ctx, "call refused", &info, inv.Function, v.why)
		return mpreg.Errorf(mpreg.PermissionDenied, "%s", v.why)
	}
	if !g.withinRate(p.byName[name]) {
		return mpreg.Errorf(mpreg.ResourceExhausted, "rate limit exceeded for %q (%v calls per second)", name, p.byName[name].Rate)
	}
	if firstMatch(p.audit, inv.Function) != "" {
		g.audit.write(ctx, "call allowed", &info, inv.Function, v.reason())
	}
	return nil
}

// mayDrain is the node's drain authorizer. The call may have entered the cluster through a node
// with a different access file, or none.
func (g *guard) mayDrain(ctx context.Context, inv *mpreg.Invocation) error {
	info := mpreg.InfoFromContext(ctx)
	v := g.file.source.Latest(g.log).decide(info.Identity.Name, inv.Function, inv.OfferLocs)
	if !v.allowed {
		g.audit.write(ctx, "call refused", &info, inv.Function, v.why)
		return mpreg.Errorf(mpreg.PermissionDenied, "%s", v.why)
	}
	return nil
}

// withinRate counts a call and reports whether it is within the caller's rate limit.
func (g *guard) withinRate(c *caller) bool {
	if c.Rate == 0 {
		return true
	}
	burst := cmp.Or(c.Burst, max(int(c.Rate), 1))
	g.mu.Lock()
	r := g.rates[c.Name]
	if r == nil || r.perSecond != c.Rate || r.burst != burst {
		r = &rate{limits.NewLimiter(limits.Limit(c.Rate), burst), c.Rate, burst}
		g.rates[c.Name] = r
	}
	g.mu.Unlock()
	return r.Allow()
}

// mayDescribe lets a caller describe only the functions that it may call.
func (p *policy) mayDescribe(name string, args []mpreg.Value) verdict {
	var function string
	if len(args) != 1 || args[0].Decode(&function) != nil {
		return lookup // the function will reject these arguments
	}
	if firstMatch(p.byName[name].Call, function) == "" {
		return verdict{why: p.decide(name, function, nil).why}
	}
	return lookup
}

// onlyAllowed is an interceptor that filters the result of mpreg.functions down to the
// functions that the caller may call.
func (g *guard) onlyAllowed(next mpreg.Invoker) mpreg.Invoker {
	return func(ctx context.Context, inv *mpreg.Invocation) (mpreg.Value, error) {
		v, err := next(ctx, inv)
		if err != nil || inv.Function != "mpreg.functions" {
			return v, err
		}
		c := g.file.source.Latest(g.log).byName[mpreg.InfoFromContext(ctx).Identity.Name]
		if c == nil || firstMatch(c.Call, inv.Function) != "" { // an in-process call, or a caller that may list everything
			return v, nil
		}
		var list []mpreg.FunctionInfo
		if err := v.Decode(&list); err != nil {
			return v, err
		}
		list = slices.DeleteFunc(list, func(f mpreg.FunctionInfo) bool { return firstMatch(c.Call, f.Name) == "" })
		return codec.Encode(v.Codec(), list)
	}
}
