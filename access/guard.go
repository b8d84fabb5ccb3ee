package access

import (
	"cmp"
	"context"
	"crypto/x509"
	"fmt"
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
func (g *guard) authenticate(ctx context.Context, c mpreg.Credentials) (mpreg.Identity, error) {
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

// authorize is the node's entry authorizer.
func (g *guard) authorize(ctx context.Context, inv *mpreg.Invocation) error {
	info := mpreg.InfoFromContext(ctx)
	name, p := info.Identity.Name, g.file.source.Latest(g.log)
	locs := inv.OfferLocs
	if locs == nil {
		locs = inv.Locs
	}
	v := p.decide(name, inv.Function, locs)
	c := p.byName[name]
	if v.allowed && inv.Function == "mpreg.describe" {
		var err error
		if v, err = p.mayDescribe(c, inv.Args); err != nil {
			return err
		}
	}
	if !v.allowed {
		return g.refuse(ctx, &info, inv, mpreg.PermissionDenied, v.why)
	}
	audited := p.audit.first(inv.Function) != ""
	if !g.withinRate(c) {
		why := fmt.Sprintf("rate limit exceeded for %q (%v calls per second)", name, c.Rate)
		if audited {
			return g.refuse(ctx, &info, inv, mpreg.ResourceExhausted, why)
		}
		return mpreg.Errorf(mpreg.ResourceExhausted, "%s", why)
	}
	if audited {
		g.audit.allowed(ctx, &info, inv, v.reason())
	}
	return nil
}

// refuse records a refusal in the audit log and returns its error.
func (g *guard) refuse(ctx context.Context, info *mpreg.Info, inv *mpreg.Invocation, code mpreg.Code, why string) error {
	account := info.Identity.Name
	if g.file.source.Latest(g.log).byName[account] == nil {
		account = "" // other nodes may forward any number of names
	}
	g.audit.refused(ctx, account, info, inv, why)
	return mpreg.Errorf(code, "%s", why)
}

// mayDrain is the node's drain authorizer. The call may have entered the cluster through a node
// with a different access file, or none.
func (g *guard) mayDrain(ctx context.Context, inv *mpreg.Invocation) error {
	info := mpreg.InfoFromContext(ctx)
	v := g.file.source.Latest(g.log).decide(info.Identity.Name, inv.Function, inv.OfferLocs)
	if !v.allowed {
		return g.refuse(ctx, &info, inv, mpreg.PermissionDenied, v.why)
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

// serverOption is a server option through which a node also finds the guard's [hook.ListFilter] and
// [hook.AuditLog].
type serverOption struct {
	mpreg.ServerOption
	*guard
	hook.AuditLog
}
