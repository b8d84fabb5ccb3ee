package nodestate

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/mpreg/mpreg/internal/hook"
	"github.com/mpreg/mpreg/internal/observe"
	"github.com/mpreg/mpreg/internal/rpcerr"
)

// Phase is a stage of a node's lifecycle.
type Phase uint32

// A node enters the phases in this order. LameDuck is optional, and a node that fails to listen
// skips to Stopped.
const (
	Configured     Phase = iota + 1
	starting             // Serve was called
	Serving              // links and requests are accepted
	Ready                // startup is complete
	LameDuck             // shutdown has begun: the node is not ready, but still serves
	Draining             // new requests are rejected
	DrainAnnounced       // peers and clients were sent GOAWAY
	Stopped
)

// Enter moves the node to a later phase.
func (s *State) Enter(p Phase) {
	s.phase.Store(uint32(p))
	close(s.entered[p])
}

// Entered returns a channel that is closed when the node enters p.
func (s *State) Entered(p Phase) <-chan struct{} { return s.entered[p] }

// Reached reports whether the node is in phase p or a later one.
func (s *State) Reached(p Phase) bool { return Phase(s.phase.Load()) >= p }

// Configured reports whether the node has its settings.
func (s *State) Configured() bool { return s.Reached(Configured) }

// Draining reports whether the node is draining or has stopped.
func (s *State) Draining() bool { return s.Reached(Draining) }

// Start begins the startup of a configured node. It reports false if the node was started before.
// Requests inherit the values of ctx, but not its cancellation.
func (s *State) Start(ctx context.Context) bool {
	if !s.phase.CompareAndSwap(uint32(Configured), uint32(starting)) {
		return false
	}
	s.base, s.abort = context.WithCancelCause(context.WithoutCancel(ctx))
	for range observe.Stripes() {
		child, cancel := context.WithCancel(s.base) //nolint:gosec // Stop cancels the parent
		_ = cancel
		s.striped = append(s.striped, child)
	}
	if alive, ok := ctx.Value(killKey{}).(context.Context); ok {
		context.AfterFunc(alive, func() { s.Abort(errKilled) })
	}
	return true
}

type killKey struct{}

var errKilled = rpcerr.New(rpcerr.Unavailable, rpcerr.ExecutedMaybe, "node was killed while the function was running")

// WithKill returns a context for Start that simulates a crash: once alive is done, all requests are
// canceled instead of drained.
func WithKill(ctx, alive context.Context) context.Context {
	return context.WithValue(ctx, killKey{}, alive)
}

type lameDuckEndKey struct{}

// WithLameDuckEnd returns a context for Start that makes the lame-duck period last until end is closed. Tests
// with real load balancers cannot use a fake clock.
func WithLameDuckEnd(ctx context.Context, end <-chan struct{}) context.Context {
	return context.WithValue(ctx, lameDuckEndKey{}, end)
}

// LameDuckEnd returns the channel of [WithLameDuckEnd], or nil.
func (s *State) LameDuckEnd() <-chan struct{} {
	end, _ := s.base.Value(lameDuckEndKey{}).(<-chan struct{})
	return end
}

type spreadTimeKey struct{}

// WithSpreadTime returns a context for Start that changes the time over which clients move to a new node. Tests with
// clients in other processes cannot use a fake clock.
func WithSpreadTime(ctx context.Context, d time.Duration) context.Context {
	return context.WithValue(ctx, spreadTimeKey{}, d)
}

// SpreadTime returns the duration of [WithSpreadTime], or 0.
func (s *State) SpreadTime() time.Duration {
	d, _ := s.base.Value(spreadTimeKey{}).(time.Duration)
	return d
}

// Context returns the parent of all request contexts.
func (s *State) Context() context.Context { return s.base }

// StripedContext returns a child of Context that the calling processor shares with few others. To wait for a context
// takes its locks, so requests wait for this one.
func (s *State) StripedContext() context.Context {
	if s.striped == nil {
		return s.base
	}
	return s.striped[observe.Stripe()]
}

// WithBackground returns a context in which [hook.Go] starts goroutines that end when the node stops.
func (s *State) WithBackground(ctx context.Context) context.Context {
	if !s.Reached(Serving) { // a mounted node that is never served never stops
		return ctx
	}
	return hook.WithBackground(ctx, &s.background)
}

// Abort cancels all running requests, whose callers receive cause.
func (s *State) Abort(cause *rpcerr.Error) { s.abort(cause.AsCause()) }

// Stop enters the phase Stopped. result is what Serve returns.
func (s *State) Stop(result error) {
	s.Watchdog.Close()
	s.background.Stop()
	s.result = result
	s.Abort(rpcerr.New(rpcerr.Unavailable, rpcerr.ExecutedMaybe, "node stopped"))
	s.Enter(Stopped)
}

// WaitAccepting is like WaitReady, but fails if the node is draining. It is for external requests;
// functions that are still running may make calls during a drain.
func (s *State) WaitAccepting(ctx context.Context) error {
	if err := s.WaitReady(ctx); err != nil {
		return err
	}
	if s.Draining() {
		return cmp.Or(waitError(ctx), errors.New("mpreg: node is draining"))
	}
	return nil
}

// waitError returns the error of a wait whose context is done, or nil. It takes priority over the node's
// phase, because the same context may have stopped the node.
func waitError(ctx context.Context) error {
	if err := ctx.Err(); err != nil {
		return fmt.Errorf("mpreg: waiting for node to be ready: %w", err)
	}
	return nil
}

// WaitReady waits until startup is complete. It fails if ctx is done first or the node has stopped.
func (s *State) WaitReady(ctx context.Context) error {
	select {
	case <-s.entered[Stopped]: // takes priority, because Ready stays closed
	default:
		select {
		case <-s.entered[Ready]:
			return nil
		case <-s.entered[Stopped]:
		case <-ctx.Done():
		}
	}
	if err := waitError(ctx); err != nil {
		return err
	}
	if s.result != nil {
		return stoppedError{s.result}
	}
	return errors.New("mpreg: node stopped")
}

// stoppedError wraps the error that Serve returned.
type stoppedError struct{ cause error }

// Error prints the "mpreg: " prefix once, although the cause usually has it too.
func (e stoppedError) Error() string {
	return "mpreg: node stopped: " + strings.TrimPrefix(e.cause.Error(), "mpreg: ")
}

func (e stoppedError) Unwrap() error { return e.cause }

// ErrAbandoned ends the calls that outlast a drain.
var ErrAbandoned = rpcerr.New(rpcerr.Unavailable, rpcerr.ExecutedMaybe, "node stopped before the call finished")

// IsAbandoned reports whether e is the ErrAbandoned of some node. Only its message marks it.
func IsAbandoned(e *rpcerr.Error) bool {
	return e.Code == ErrAbandoned.Code && e.Message == ErrAbandoned.Message
}
