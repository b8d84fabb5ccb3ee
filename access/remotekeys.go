package access

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync/atomic"
	"time"

	"github.com/mpreg/mpreg/internal/hook"
)

const (
	refreshInterval  = 5 * time.Minute  // bounds how long a removed key works
	retryInterval    = 30 * time.Second // replaces refreshInterval after a failure
	minFetchInterval = 2 * time.Second  // limits the fetches that tokens cause

	// maxWait is below the default handshake timeout, so that a caller gets a response.
	maxWait = minFetchInterval + fetchTimeout + time.Second

	// maxWaiting limits the callers that wait for a fetch; others are told to retry. They are
	// unauthenticated, and each holds a connection.
	maxWaiting = 2048

	// maxWaitingKnownID is a separate limit for tokens that fail with a cached key; others are rejected.
	maxWaitingKnownID = 256
)

// remoteKeys is a [keySource] that caches the keys of a provider. From its first use until the node
// stops, it refreshes them in the background, so only tokens that they do not verify wait for the provider.
//
// The cache is a chain of snapshots. Whoever claims the current one fetches its successor, and
// everyone else waits for that, so there is one fetch at a time and no lock.
type remoteKeys struct {
	provider *provider // used by the goroutine that claimed the current snapshot
	current  atomic.Pointer[snapshot]
	fetches  atomic.Int64 // how many have begun
	polling  atomic.Bool
	retired  chan struct{}

	waiting, waitingKnownID atomic.Int64
}

// snapshot is the outcome of a fetch. The first one precedes all fetches and has no keys.
type snapshot struct {
	number int64 // of the fetch
	began  time.Time
	keys   keySet // of the last fetch that succeeded
	err    error

	claimed  atomic.Bool
	replaced chan struct{} // closed when its successor is current
}

func newRemoteKeys(p *provider) *remoteKeys {
	r := &remoteKeys{provider: p, retired: make(chan struct{})}
	r.current.Store(&snapshot{replaced: make(chan struct{})})
	return r
}

// retire ends the background refresh. It must be called at most once.
func (r *remoteKeys) retire() { close(r.retired) }

func (r *remoteKeys) use(ctx context.Context, log *slog.Logger, verify func(keySet) error) error {
	// A fetch that has already begun may predate the token's key, so only a later one can reject it.
	begun := r.fetches.Load()
	s := r.current.Load()
	err := verify(s.keys)
	stale, ok := errors.AsType[staleKeysError](err)
	if err != nil && !ok {
		return err
	}
	r.startPolling(ctx, log)
	if err == nil && !s.overdue() {
		return nil
	}

	waiting, limit := &r.waiting, int64(maxWaiting)
	if stale.knownID {
		waiting, limit = &r.waitingKnownID, maxWaitingKnownID
	}
	defer waiting.Add(-1)
	if waiting.Add(1) > limit {
		return cannotVerify(err, errors.New("too many callers are waiting for the identity provider"))
	}
	ctx, cancel := context.WithTimeout(ctx, maxWait)
	defer cancel()
	for {
		if !r.advance(ctx, log, s) {
			return cannotVerify(err, fmt.Errorf("waiting for the identity provider: %w", ctx.Err()))
		}
		s = r.current.Load()
		switch err = verify(s.keys); {
		case !isStale(err):
			return err
		case s.number <= begun: // wait for the next one
		case s.err != nil:
			return cannotVerify(err, s.err)
		default:
			return err
		}
	}
}

func isStale(err error) bool {
	_, ok := errors.AsType[staleKeysError](err)
	return ok
}

// cannotVerify returns the result for a token when newer keys are unavailable. cached is its result
// with the cached keys, which stay valid however long that lasts.
func cannotVerify(cached, cause error) error {
	if stale, ok := errors.AsType[staleKeysError](cached); !ok || stale.knownID {
		return cached
	}
	return fmt.Errorf("%w: the token's signing key is not cached: %w", hook.ErrCannotVerify, cause)
}

// due returns the time of the next regular fetch.
func (s *snapshot) due() time.Time {
	if s.err != nil {
		return s.began.Add(retryInterval)
	}
	return s.began.Add(refreshInterval)
}

// overdue reports whether nothing has refreshed s in the background, as when an authenticator is
// called outside a node. Callers then have to, or removed keys would work forever.
func (s *snapshot) overdue() bool { return time.Since(s.due()) > maxWait }

// startPolling starts the background refresh on the node of ctx, unless it is running. If nodes share r
// and that one stops, another takes over.
func (r *remoteKeys) startPolling(ctx context.Context, log *slog.Logger) {
	if r.polling.Load() || !r.polling.CompareAndSwap(false, true) {
		return
	}
	started := hook.Go(ctx, func(ctx context.Context) {
		defer r.polling.Store(false)
		r.poll(ctx, log)
	})
	if !started {
		r.polling.Store(false)
	}
}

func (r *remoteKeys) poll(ctx context.Context, log *slog.Logger) {
	for ctx.Err() == nil {
		s := r.current.Load()
		select {
		case <-time.After(time.Until(s.due())):
			r.advance(ctx, log, s)
		case <-s.replaced:
		case <-ctx.Done():
		case <-r.retired:
			return
		}
	}
}

// advance waits until s has a successor, and fetches that as soon as the rate limit permits. It
// reports false if ctx is done first.
func (r *remoteKeys) advance(ctx context.Context, log *slog.Logger, s *snapshot) bool {
	permitted := time.After(time.Until(s.began.Add(minFetchInterval)))
	for {
		select {
		case <-s.replaced:
			return true
		case <-ctx.Done():
			return false
		case <-permitted:
			if !s.claimed.CompareAndSwap(false, true) {
				continue
			}
			// Others depend on the fetch, so it must not end when this caller leaves.
			fetch := func(ctx context.Context) { r.fetch(ctx, log, s) }
			if !hook.Go(ctx, fetch) {
				fetch(context.WithoutCancel(ctx))
			}
		}
	}
}

// fetch replaces the claimed snapshot old. It logs only when fetches start or stop failing, or yielding a usable key.
func (r *remoteKeys) fetch(ctx context.Context, log *slog.Logger, old *snapshot) {
	s := &snapshot{number: r.fetches.Add(1), began: time.Now(), replaced: make(chan struct{})}
	if s.keys, s.err = r.provider.fetch(ctx); s.err != nil {
		s.keys = old.keys
	}
	r.current.Store(s)
	close(old.replaced)
	if old.number == 0 || s.err != nil && old.err == nil {
		if err := r.provider.skippedCA(); err != nil {
			log.Warn("a block of the identity provider's CA file is skipped", "err", err)
		}
	}
	unusable := s.keys.checkUsable()
	isNews := old.err != nil || old.number == 0 || (unusable == nil) != (old.keys.checkUsable() == nil)
	switch {
	case ctx.Err() != nil: // the node is stopping
	case s.err != nil && old.err == nil:
		effect := "keeping the cached ones"
		if unusable != nil {
			effect = "accepting no JWT until a fetch succeeds"
		}
		log.Warn("cannot fetch the identity provider's keys; "+effect, "url", r.provider.start.Redacted(), "err", s.err)
	case s.err != nil || !isNews:
	case unusable != nil:
		log.Warn("the identity provider publishes no usable key; accepting no JWT until it does", "url", r.provider.start.Redacted(), "err", unusable)
	default:
		log.Info("fetched the identity provider's keys", "url", r.provider.start.Redacted())
	}
}
