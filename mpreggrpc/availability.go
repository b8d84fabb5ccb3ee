package mpreggrpc

import (
	"context"
	"hash/maphash"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"google.golang.org/grpc/codes"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/internal/hook"
)

// gRPC asks whether a service is up, and mpreg whether a method has a provider. The two differ if a service lacks a method, and
// when a stream is opened. Finding out takes a round trip, so the answer is kept for a moment.

// observationLifetime is how long, and also how often a waiting call looks again.
const observationLifetime = 500 * time.Millisecond

// An endpoint is a method as one client reaches it.
type endpoint struct {
	client *mpreg.Client
	path   string
}

// An observation is immutable.
type observation struct {
	endpoint
	at      time.Time
	served  bool // a call has reached a provider
	lacking bool // the service is up, without this method
}

// observations is a cache without eviction, because a Conn has no state, and its clients may be short-lived.
var (
	observations    [256]atomic.Pointer[observation]
	observationSeed = maphash.MakeSeed()
)

func (e endpoint) slot() *atomic.Pointer[observation] {
	return &observations[maphash.Comparable(observationSeed, e)%uint64(len(observations))]
}

// recent returns the current observation, or nil.
func (e endpoint) recent() *observation {
	if o := e.slot().Load(); o != nil && o.endpoint == e && time.Since(o.at) < observationLifetime {
		return o
	}
	return nil
}

func (e endpoint) wasServed() bool {
	o := e.recent()
	return o != nil && o.served
}

func (e endpoint) markServed() {
	e.slot().Store(&observation{endpoint: e, at: time.Now(), served: true})
}

// isLacking reports whether the service has providers, and the method has none. It is false if that cannot be known.
func (e endpoint) isLacking(ctx context.Context) bool {
	if o := e.recent(); o != nil && !o.served {
		return o.lacking
	}
	name := functionName(e.path)
	service, _, _ := strings.Cut(name, "/")
	client, _ := hook.ListingPrefix(ctx, e.client, service+"/").(*mpreg.Client)
	functions, _ := mpreg.Call[[]mpreg.FunctionInfo](ctx, client, "mpreg.functions")
	lacking := slices.ContainsFunc(functions, func(f mpreg.FunctionInfo) bool { return strings.HasPrefix(f.Name, service+"/") }) &&
		!slices.ContainsFunc(functions, func(f mpreg.FunctionInfo) bool { return f.Name == name })
	e.slot().Store(&observation{endpoint: e, at: time.Now(), lacking: lacking})
	return lacking
}

func (e endpoint) errLacking() error {
	return localError(codes.Unimplemented, mpreg.ExecutedNo, "the service is up, but has no method %s", e.path)
}

// explain returns the error of a call. A method that once had a provider is not unavailable if its service has dropped it.
func (e endpoint) explain(ctx context.Context, err error) error {
	failure, ok := err.(*mpreg.Error) //nolint:errorlint // one that wraps it has been converted
	switch {
	case !ok || failure.Executed != mpreg.ExecutedNo:
	case lacksProvider(failure):
		if failure.Details["lost"] != nil && e.isLacking(ctx) {
			return e.errLacking()
		}
	case failure.Code == mpreg.Unavailable && e.wasServed():
		e.slot().Store(nil)
	}
	return err
}

// whileWaiting returns a context for a call that waits for a provider. It ends with errLacking as its cause if the service turns
// out to lack the method, unless started is closed first. The caller must call stop.
func (e endpoint) whileWaiting(ctx context.Context, started <-chan struct{}) (_ context.Context, stop func()) {
	ctx, cancel := context.WithCancelCause(ctx)
	go func() {
		for delay := observationLifetime / 10; ; delay = observationLifetime {
			select {
			case <-started:
				return
			case <-ctx.Done():
				return
			case <-time.After(delay):
			}
			if e.isLacking(ctx) && !isClosed(started) {
				cancel(abortError{e.errLacking()})
			}
		}
	}()
	return ctx, func() { cancel(nil) }
}

func isClosed(c <-chan struct{}) bool {
	select {
	case <-c:
		return true
	default:
		return false
	}
}
