package access

import (
	"cmp"
	"context"
	"crypto/x509"
	"fmt"
	"log/slog"
	"sync"
	"time"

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

	rates sync.Map // caller name → *limiter, which survives reloads that do not change its settings
}

// Authenticate is the node's [mpreg.Authenticator].
func (g *guard) Authenticate(ctx context.Context, c mpreg.Credentials) (mpreg.Identity, error) {
	var certificate *x509.Certificate
	if c.TLS != nil && len(c.TLS.VerifiedChains) > 0 {
		certificate = c.TLS.PeerCertificates[0]
	}
	found, err := g.file.source.Latest(g.log).identify(ctx, g.log, c.Token, certificate)
	if err != nil {
		return mpreg.Identity{}, err
	}
	identity := mpreg.Identity{Name: found.Name, Claims: found.claims, Node: found.Node, Worker: found.Offer, Recheck: recheck}
	if found.until > 0 {
		identity.Expires = time.Unix(found.until, 0)
	}
	return identity, nil
}

// Decide authorizes a call that enters the cluster; see [hook.AccessFile].
func (g *guard) Decide(call hook.EntryCall) (finish mpreg.Authorizer) {
	p := g.file.source.Latest(g.log)
	locs := call.OfferLocs
	if locs == nil {
		locs = call.Locs
	}
	v := p.decide(call.Caller, call.Function, locs)
	c := p.byName[call.Caller]
	if v.allowed && call.Function == "mpreg.describe" {
		var err error
		if v, err = p.mayDescribe(c, call.Args); err != nil {
			return failWith(err)
		}
	}
	if !v.allowed {
		return g.refusal(mpreg.PermissionDenied, v.why)
	}
	audited := p.audit.first(call.Function) != ""
	if !g.withinRate(c) {
		why := fmt.Sprintf("rate limit exceeded for %q (%v calls per second)", call.Caller, c.Rate)
		if c.Burst > 0 {
			why += fmt.Sprintf(", or its burst of %d", c.Burst)
		}
		if audited {
			return g.refusal(mpreg.ResourceExhausted, why)
		}
		return failWith(mpreg.Errorf(mpreg.ResourceExhausted, "%s", why))
	}
	if audited {
		return g.approval(v.reason())
	}
	return nil
}

// Stale implements [hook.AccessRules].
func (g *guard) Stale() bool { return g.file.source.Stale(g.log) }

// Audit implements [hook.AccessRules].
func (g *guard) Audit() hook.AuditLog { return g.audit.queue }

// Allows implements [hook.AccessRules].
func (g *guard) Allows(caller, function string, locs []string) bool {
	return g.file.source.Latest(g.log).decide(caller, function, locs).allowed
}

// Preauthorize implements [hook.AccessRules].
func (g *guard) Preauthorize(caller, function string, locs []string) (hook.Permit, bool) {
	p := g.file.source.Latest(g.log)
	audited := p.audit.first(function) != "" // the log must not list a call that is never made
	if audited || !p.decide(caller, function, locs).allowed {
		return nil, false
	}
	c := p.byName[caller]
	if c.Rate == 0 {
		return nil, true
	}
	if l := g.limiterOf(c); l.reserve() {
		return l, true
	}
	return nil, false
}

// failWith returns an authorizer that rejects a call without a record in the audit log.
func failWith(err error) mpreg.Authorizer {
	return func(context.Context, *mpreg.Invocation) error { return err }
}

// approval returns an authorizer that allows a call and records that in the audit log.
func (g *guard) approval(why string) mpreg.Authorizer {
	return func(ctx context.Context, inv *mpreg.Invocation) error {
		info := mpreg.InfoFromContext(ctx)
		g.audit.allowed(ctx, &info, inv, why)
		return nil
	}
}

// refusal returns an authorizer that rejects a call and records that in the audit log.
func (g *guard) refusal(code mpreg.Code, why string) mpreg.Authorizer {
	return func(ctx context.Context, inv *mpreg.Invocation) error {
		info := mpreg.InfoFromContext(ctx)
		account := info.Identity.Name
		if g.file.source.Latest(g.log).byName[account] == nil {
			account = "" // other nodes may forward any number of names
		}
		g.audit.refused(ctx, account, &info, inv, why)
		return mpreg.Errorf(code, "%s", why)
	}
}

// AuthorizeDrain is the node's drain authorizer. The call may have entered the cluster through a node
// with a different access file, or none.
func (g *guard) AuthorizeDrain(ctx context.Context, inv *mpreg.Invocation) error {
	name := mpreg.InfoFromContext(ctx).Identity.Name
	v := g.file.source.Latest(g.log).decide(name, inv.Function, inv.OfferLocs)
	if !v.allowed {
		return g.refusal(mpreg.PermissionDenied, v.why)(ctx, inv)
	}
	return nil
}

// withinRate counts a call and reports whether it is within the caller's rate limit.
func (g *guard) withinRate(c *caller) bool { return c.Rate == 0 || g.limiterOf(c).allow() }

// limiterOf returns the limiter of a caller that has a rate limit.
func (g *guard) limiterOf(c *caller) *limiter {
	burst := cmp.Or(c.Burst, max(int(c.Rate), 1))
	stored, _ := g.rates.Load(c.Name)
	r, _ := stored.(*limiter)
	if r == nil || r.perSecond != c.Rate || r.burst != burst {
		fresh := newLimiter(c.Rate, burst)
		g.rates.CompareAndDelete(c.Name, stored)
		stored, _ = g.rates.LoadOrStore(c.Name, fresh) // concurrent first calls share one limiter
		r, _ = stored.(*limiter)
	}
	return r
}
