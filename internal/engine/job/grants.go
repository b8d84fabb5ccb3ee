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

// Grants ends a stream or an upload once its caller loses the permission for one of its commands. Such a request may
// run forever, so a check at the start is not enough. Grants remembers what the access file has allowed, and asks the
// file again every grantRecheck.
//
// Add and End accept a nil receiver, and are safe for concurrent use.
type Grants struct {
	allows func(function string, locs []string) bool
	cancel context.CancelCauseFunc

	mu        sync.Mutex
	byCommand map[string]grant
	// timer schedules the next check. It is nil once the request has ended.
	timer *time.Timer
	// revoked is the error with which a check has canceled the request, or nil.
	revoked *rpcerr.Error
}

// A grant is a function, at certain locs, that the caller was allowed to call.
type grant struct {
	function string
	locs     []string
}

// WatchGrants sets j.Grants and starts the checks if the request is a stream or an upload to which an access file
// applies. It returns the context in which the request must run.
func (j *Job) WatchGrants(ctx context.Context) context.Context {
	file := j.Node.Options.AccessFile
	if file == nil || !j.ChecksEntry() {
		return ctx
	}
	if !j.Request.Stream && j.Request.Input() == nil {
		return ctx
	}
	caller := j.Origin.AccessCaller()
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

// recheck cancels the request if a grant was revoked, and otherwise schedules the next check.
func (g *Grants) recheck() {
	g.mu.Lock()
	grants := slices.Collect(maps.Values(g.byCommand))
	g.mu.Unlock()
	// allows may read a file, so the lock is not held.
	lost := slices.IndexFunc(grants, func(c grant) bool { return !g.allows(c.function, c.locs) })
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.timer == nil {
		return // The request has ended.
	}
	if lost < 0 {
		g.timer.Reset(grantRecheck)
		return
	}
	g.revoked = rpcerr.New(rpcerr.PermissionDenied, rpcerr.ExecutedMaybe,
		"permission to call %q was revoked during the call", grants[lost].function)
	g.cancel(g.revoked.AsCause())
}

// End stops the checks. If a permission was revoked, End returns the error with which the request must fail. The
// function's own outcome is not enough, because a canceled function may return normally.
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
