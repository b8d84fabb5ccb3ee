package mpreg

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"time"

	"github.com/mpreg/mpreg/internal/engine/invoke"
	"github.com/mpreg/mpreg/internal/hook"
	"github.com/mpreg/mpreg/internal/httpapi"
	"github.com/mpreg/mpreg/internal/nodestate"
	"github.com/mpreg/mpreg/internal/rpc"
)

// abandonGrace is how long a drain may exceed its deadline. The first half lets canceled
// functions return, and the rest lets connections flush those responses and close.
const abandonGrace = time.Second

// releaseGrace is how long an idle node delays its stop to release leases on other nodes.
const releaseGrace = time.Second

var errDrainDeadline = errors.New("drain timeout exceeded")

// feedHint names the remedy for the most common cause of a shutdown that times out.
const feedHint = "if a stream or an HTTP handler never ends by itself, cancel it in the first BeforeDrain function " +
	"(see docs/guides/web-services.md)"

// A stopping node asks its workers to move during the last moveTime of its lame-duck period. That is enough to register
// elsewhere, and for the cluster to learn it. An earlier move would do harm: while a worker serves two nodes, both fill
// its concurrency limit, and it cannot leave this one, whose requests and resources may still need it.
//
// The node asks again after each movePause, because a load balancer or a name with several addresses may lead back to it.
const (
	moveTime  = time.Second
	movePause = 100 * time.Millisecond
)

// lameDuck keeps serving while load balancers notice that the node is no longer ready, and while workers register with
// other nodes. It ends early if the node is killed, or with the error from failed.
func (s *Server) lameDuck(failed <-chan error) error {
	period := s.node.Config.LameDuck
	if period == 0 || s.web.NotReadyReason() != "" { // nothing routes to a node that is not ready
		return nil
	}
	s.node.Enter(nodestate.LameDuck)
	s.node.Log.Info("node entering lame-duck period", "for", period)
	end, move := time.After(period), time.After(period-moveTime)
	if s.node.LameDuckEnd() != nil {
		end = nil // a test decides when the period ends
	}
	for {
		select {
		case <-move:
			s.sessions.AskWorkersToMove()
			move = time.After(movePause)
			continue
		case <-end:
		case <-s.node.LameDuckEnd():
		case <-s.node.Context().Done():
		case err := <-failed:
			return err
		}
		return nil
	}
}

// BeforeDrain adds a function that [Server.Serve] calls during shutdown, just before the node
// drains. This includes a shutdown that mpreg.drain requests. At that point the node's readiness
// probe fails, but the node still serves and makes calls. Use BeforeDrain to stop an HTTP or gRPC
// server whose handlers use the node, and to end streams that would never finish:
//
//	server.BeforeDrain(web.Shutdown) // an *http.Server
//
// The functions run after [Config.LameDuck], one at a time in the order in which they were added.
// They share one [Config.DrainTimeout]. When it expires, their context is done and the drain begins
// without waiting for them, with a DrainTimeout of its own. An error stops neither the later
// functions nor the drain; Serve returns it at the end. A function that is added after the first has
// started is not called.
func (s *Server) BeforeDrain(f func(context.Context) error) {
	s.configuring.Lock()
	defer s.configuring.Unlock()
	s.beforeDrain = append(s.beforeDrain, f)
}

func (s *Server) drainHooks() []func(context.Context) error {
	s.configuring.Lock()
	defer s.configuring.Unlock()
	return s.beforeDrain
}

// prepareDrain calls the functions of BeforeDrain, unless the node was killed.
func (s *Server) prepareDrain() error {
	hooks := s.drainHooks()
	if len(hooks) == 0 || s.node.Context().Err() != nil {
		return nil
	}
	if !s.node.Reached(nodestate.LameDuck) {
		s.node.Enter(nodestate.LameDuck)
	}
	ctx, stop := context.WithTimeout(s.node.Context(), s.node.Config.DrainTimeout)
	defer stop()
	s.node.Log.Info("node preparing to drain")
	err := callInOrder(ctx, hooks)
	if err == nil {
		return nil
	}
	if errors.Is(ctx.Err(), context.DeadlineExceeded) {
		err = fmt.Errorf("%w; %s", err, feedHint)
	}
	s.node.Log.Warn("BeforeDrain failed", "err", err)
	return fmt.Errorf("mpreg: node %s: BeforeDrain: %w", s.node.Name(), err)
}

// callInOrder returns the errors of the functions that return before ctx is done. The others continue in the background.
func callInOrder(ctx context.Context, functions []func(context.Context) error) (failures error) {
	results := make(chan error, len(functions))
	go func() {
		defer close(results) // also after runtime.Goexit
		for _, f := range functions {
			results <- f(ctx)
		}
	}()
	for {
		select {
		case err, more := <-results:
			if !more {
				return failures
			}
			failures = errors.Join(failures, err)
		case <-ctx.Done():
			return errors.Join(failures, ctx.Err())
		}
	}
}

// drain stops the node within the drain deadline. The order matters: stop admitting requests,
// finish the admitted ones, then close each connection after its last response.
func (s *Server) drain(web *httpapi.Server) error {
	start := time.Now()
	s.cluster.AwaitWithdrawals()
	s.admission.Drain()
	s.node.Log.Info("node draining", "in_flight", s.admission.Running(), "links", s.sessions.Len())
	s.cluster.Leave()
	s.sessions.Drain()
	s.node.Enter(nodestate.DrainAnnounced)
	deadline, stop := context.WithTimeout(context.Background(), s.node.Config.DrainTimeout)
	defer stop()
	last, stopLast := context.WithTimeout(context.Background(), s.node.Config.DrainTimeout+abandonGrace)
	defer stopLast()
	defer web.Stop(last) // health and metrics stay available during the drain
	reason, running := rpc.DrainedReason, int64(0)
	handled := s.admission.WaitHandlers(deadline)
	idle := s.admission.Wait(deadline) || s.dropHeldResults()
	if !idle && (handled || s.admission.Running() > 0) { // a handler may never end, which is no failure
		reason, running = "drain deadline passed", max(s.admission.Running(), 1)
		s.abandon()
	}
	s.flushLeaseUpdates(deadline)
	s.cluster.StopDialing() // only now: running requests may need other nodes
	s.supervisor.Stop()
	abandoned := s.closeLinks(deadline, last, reason)
	s.supervisor.Wait(last)
	s.cluster.Close()
	_ = s.results.Close() // no node can fetch its results any more
	clean := running == 0 && abandoned == 0
	s.admission.Close(clean)
	if clean {
		s.node.Log.Info("node stopped", "took", time.Since(start))
		return nil
	}
	err := fmt.Errorf("mpreg: node %s: abandoned after %v (running requests: %d, open connections: %d): %w",
		s.node.Name(), s.node.Config.DrainTimeout, running, abandoned, errDrainDeadline)
	if running > 0 {
		err = fmt.Errorf("%w; %s", err, feedHint)
	}
	s.node.Log.Warn("node stopped", "took", time.Since(start), "err", err)
	return err
}

// dropHeldResults drops the results held for other nodes if nothing else blocks the drain.
// It reports whether the node is then idle.
func (s *Server) dropHeldResults() bool {
	held := s.admission.HeldResults()
	if held == 0 || s.admission.Running() > 0 {
		return false
	}
	// Operators match this message, so it must not change.
	s.node.Log.Warn("results that are held for other nodes are let go: no node has fetched or released them", "results", held)
	_ = s.results.Close()
	grace, stop := context.WithTimeout(context.Background(), abandonGrace/2)
	defer stop()
	return s.admission.Wait(grace)
}

// flushLeaseUpdates waits briefly for the releases that need a dial or a relay. Without them, other nodes would
// hold the results of this node's last requests until their leases expire, and could not drain meanwhile.
func (s *Server) flushLeaseUpdates(deadline context.Context) {
	ctx, stop := context.WithTimeout(deadline, releaseGrace)
	defer stop()
	s.cluster.Leases.Flush(ctx)
}

// abandon cancels all running functions and waits briefly for them, so that their callers
// get a response.
func (s *Server) abandon() {
	s.node.Abort(nodestate.ErrAbandoned)
	grace, stop := context.WithTimeout(context.Background(), abandonGrace/2)
	defer stop()
	s.admission.Wait(grace)
}

// closeLinks flushes and closes all connections, and waits for them and their requests. At
// deadline it cancels the requests. At last it aborts the remaining connections and returns
// their number.
func (s *Server) closeLinks(deadline, last context.Context, reason string) (abandoned int) {
	wait := s.sessions.Close(reason)
	if wait(deadline) {
		return 0
	}
	s.node.Abort(nodestate.ErrAbandoned)
	if wait(last) {
		return 0
	}
	return s.sessions.Abort(errDrainDeadline)
}

// requestDrain implements mpreg.drain. It returns once the node rejects new requests, which is
// after the lame-duck period. Requiring the ID keeps a retried call from stopping another node, or
// a successor at the same address.
func (s *Server) requestDrain(ctx context.Context, id string) error {
	if id != s.node.ID {
		return Errorf(InvalidArgument, "no node was drained: the call names ID %q but reached the node with ID %s", id, s.node.ID)
	}
	info := InfoFromContext(ctx)
	s.node.Log.Info("drain requested", "caller", info.Identity.Name, "peer", info.Peer)
	s.stop()
	// ctx hides the values of the caller's context, and its scope does not.
	inHandler := invoke.ScopeOf(ctx).Value(http.ServerContextKey) != nil
	if len(s.drainHooks()) > 0 && inHandler { // a Shutdown among them would wait for this request
		return nil
	}
	select {
	case <-s.node.Entered(nodestate.DrainAnnounced):
		return nil
	case <-ctx.Done(): // the shutdown continues
		return ctx.Err()
	}
}

// drainAuthorizer returns the authorizer for mpreg.drain, which denies by default. The
// general authorizer is not enough, because it may allow functions that it does not know.
func drainAuthorizer(a hook.Authorizer) hook.Authorizer {
	if a != nil {
		return a
	}
	return func(context.Context, *hook.Invocation) error {
		return errors.New("remote drain is disabled on this node: " +
			"allow mpreg.drain in its access file, or use WithDrainAuthorizer")
	}
}
