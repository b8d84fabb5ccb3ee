package access

import (
	"cmp"
	"context"
	"crypto/x509"
	"log/slog"
	"sync"
	"time"

	limits "golang.org/x/time/rate"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/internal/hook"
)

// recheck is how often a connection's credentials are checked against the current file.
const recheck = 30 * time.Second

// guard enforces an access file on one node.
type guard struct {
	file  *File
	audit *audit
	log   *slog.Logger

	rates sync.Map // caller name → *rate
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
	stored, _ := g.rates.Load(c.Name)
	r, _ := stored.(*rate)
	if r == nil || r.perSecond != c.Rate || r.burst != burst {
		fresh := &rate{limits.NewLimiter(limits.Limit(c.Rate), burst), c.Rate, burst}
		g.rates.CompareAndDelete(c.Name, stored)
		stored, _ = g.rates.LoadOrStore(c.Name, fresh) // concurrent first calls share one limiter
		r, _ = stored.(*rate)
	}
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

// listFilter is a server option that also limits mpreg.functions; see [hook.ListFilter].
type listFilter struct {
	mpreg.ServerOption
	guard *guard
}

// MayList implements [hook.ListFilter]: a caller sees the functions that it may call.
func (f listFilter) MayList(caller string) func(function string) bool {
	c := f.guard.file.source.Latest(f.guard.log).byName[caller]
	if c == nil || firstMatch(c.Call, "mpreg.functions") != "" { // an in-process call, or a caller that may list everything
		return nil
	}
	return func(function string) bool { return firstMatch(c.Call, function) != "" }
}

var _ hook.ListFilter = listFilter{}
