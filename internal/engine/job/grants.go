package job

import (
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/mpreg/mpreg/internal/hook"
	"github.com/mpreg/mpreg/internal/rpcerr"
)

// grantRecheck is how often the permissions of a running stream are checked.
const grantRecheck = 5 * time.Second

// Grants ends a stream or an upload, which may run forever, once its caller loses the permission for one of its commands. Its
// methods accept nil, and are safe for concurrent use.
type Grants struct {
	allows func(function string, locs []string) bool
	cancel context.CancelCauseFunc

	mu        sync.Mutex
	byCommand map[string]grant
	timer     *time.Timer // nil once the request has ended
	revoked   *rpcerr.Error
}

type grant struct {
	function string
	locs     []string
}

// WatchGrants sets j.Grants if the request needs it, and returns the context in which it runs.
func (j *Job) WatchGrants(ctx context.Context) context.Context {
	file := j.Node.Options.AccessFile
	if file == nil || !j.ChecksEntry() {
		return ctx
	}
	if !j.Request.Stream && j.Request.Input() == nil {
		return ctx
	}
	caller := j.Origin.Identity.Name
	g := &Grants{byCommand: make(map[string]grant)}
	g.allows = func(function string, locs []string) bool { return file.Allows(caller, function, locs) }
	ctx, g.cancel = context.WithCancelCause(ctx)
	g.mu.Lock()
	defer g.mu.Unlock()
	g.timer = time.AfterFunc(grantRecheck, g.recheck)
	j.Grants = g
	return ctx
}

// Add records that a command was allowed.
func (g *Grants) Add(inv *hook.Invocation) {
	if g == nil {
		return
	}
	locs := inv.OfferLocs
	if locs == nil {
		locs = inv.Locs
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	g.byCommand[inv.Command] = grant{inv.Function, locs}
}

func (g *Grants) recheck() {
	g.mu.Lock()
	grants := slices.Collect(maps.Values(g.byCommand))
	g.mu.Unlock()
	lost := slices.IndexFunc(grants, func(c grant) bool { return !g.allows(c.function, c.locs) }) // which may read a file
	g.mu.Lock()
	defer g.mu.Unlock()
	switch {
	case g.timer == nil:
	case lost < 0:
		g.timer.Reset(grantRecheck)
	default:
		g.revoked = rpcerr.New(rpcerr.PermissionDenied, rpcerr.ExecutedMaybe,
			"permission to call %q was revoked during the call", grants[lost].function)
		g.cancel(g.revoked.AsCause())
	}
}

// End stops the checks, and returns the request's error if one has failed. A function may return normally when it is canceled.
func (g *Grants) End() *rpcerr.Error {
	if g == nil {
		return nil
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	g.timer.Stop()
	g.timer = nil
	return g.revoked
}
