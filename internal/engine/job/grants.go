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

// Grants ends a stream or an upload once its caller, or a node on its path, loses the permission for one of its
// commands. Such a request may run forever, so a check at the start is not enough. Grants remembers what the access file
// has allowed, and asks the file again every grantRecheck.
//
// Add, AddLocal and End accept a nil receiver, and are safe for concurrent use.
type Grants struct {
	file   hook.AccessRules
	caller hook.Caller
	path   *hook.Path
	cancel context.CancelCauseFunc

	mu        sync.Mutex
	byCommand map[string]grant // what the caller was allowed
	local     []string         // the functions of this node that the nodes on the path were allowed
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
	if file == nil {
		return ctx
	}
	if !j.ChecksEntry() && !j.ChecksPath() {
		return ctx
	}
	if !j.Request.Stream && j.Request.Input() == nil {
		return ctx
	}
	g := &Grants{file: file, caller: j.Origin.AccessCaller(), path: j.Origin.Path, byCommand: make(map[string]grant)}
	ctx, g.cancel = context.WithCancelCause(ctx)
	g.mu.Lock()
	defer g.mu.Unlock()
	g.timer = time.AfterFunc(grantRecheck, g.recheck)
	j.Grants = g
	return ctx
}

// Add records that the caller was allowed a command.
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

// AddLocal records that the nodes on the request's path were allowed a function of this node.
func (g *Grants) AddLocal(function string) {
	if g == nil {
		return
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	if !slices.Contains(g.local, function) {
		g.local = append(g.local, function)
	}
}

// findRevoked returns a function that the request may no longer call, or "".
func (g *Grants) findRevoked() (function string) {
	g.mu.Lock()
	grants := slices.Collect(maps.Values(g.byCommand))
	local := slices.Clone(g.local)
	g.mu.Unlock()
	// The access file may be read from disk, so the lock is not held.
	for _, c := range grants {
		if !g.file.Allows(g.caller, c.function, c.locs) {
			return c.function
		}
	}
	for _, function := range local {
		if !g.file.AllowsPath(g.path, function) {
			return function
		}
	}
	return ""
}

// recheck cancels the request if a grant was revoked, and otherwise schedules the next check.
func (g *Grants) recheck() {
	lost := g.findRevoked()
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.timer == nil {
		return // The request has ended.
	}
	if lost == "" {
		g.timer.Reset(grantRecheck)
		return
	}
	g.revoked = rpcerr.New(rpcerr.PermissionDenied, rpcerr.ExecutedMaybe,
		"permission to call %q was revoked during the call", lost)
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
