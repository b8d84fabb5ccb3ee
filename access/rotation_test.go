package access

import (
	"context"
	"fmt"
	"net/http"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/mpreg/mpreg/internal/testkit"
)

// TestRotationUnderLoad has the provider sign with a key as soon as it publishes it, while tokens with
// unknown key IDs use up the permitted fetches. Then the provider goes down.
func TestRotationUnderLoad(t *testing.T) {
	testkit.Slow(t)
	synctest.Test(t, testRotationUnderLoad)
}

func testRotationUnderLoad(t *testing.T) {
	fake := newFakeProvider(t, "first")
	node := serveWithProvider(t, fake)
	start := time.Now()
	var token atomic.Value
	token.Store(fake.token("first"))
	open := node.connect(fake.token("first"))

	ctx, stop := context.WithCancel(t.Context())
	var callers sync.WaitGroup
	defer callers.Wait()
	defer stop()
	repeat := func(ctx context.Context, callers *sync.WaitGroup, n int, call func() error) *atomic.Int64 {
		calls := new(atomic.Int64)
		for range n {
			callers.Go(func() {
				pace := time.NewTicker(50 * time.Millisecond)
				defer pace.Stop()
				for ; ctx.Err() == nil; <-pace.C {
					if err := call(); err != nil {
						t.Error(err)
					}
					calls.Add(1)
				}
			})
		}
		return calls
	}
	post := func(token string, want int) error {
		if status := node.callHTTP(token); status != want {
			return fmt.Errorf("status %d, want %d", status, want)
		}
		return nil
	}
	valid := []*atomic.Int64{
		repeat(ctx, &callers, 4, func() error { return post(token.Load().(string), http.StatusOK) }),
		repeat(ctx, &callers, 2, func() error { return node.callWebsocket(token.Load().(string)) }),
		repeat(ctx, &callers, 1, func() error { _, err := open.Call(t.Context(), "echo", 1); return err }),
	}
	progress := func() {
		for _, calls := range valid {
			target := calls.Load() + 40
			testkit.Eventually(t, "more calls", func() bool { return calls.Load() >= target })
		}
	}
	progress()

	unknownCtx, stopUnknown := context.WithCancel(ctx)
	var unknownCallers sync.WaitGroup
	defer unknownCallers.Wait()
	defer stopUnknown()
	var ids atomic.Int64
	unknown := repeat(unknownCtx, &unknownCallers, 50, func() error { return post(fake.token(fmt.Sprint(ids.Add(1))), http.StatusUnauthorized) })
	testkit.Eventually(t, "a fetch for an unknown key ID", func() bool { return unknown.Load() >= 50 })
	stopUnknown()
	fake.publish("first", "second")
	token.Store(fake.token("second"))
	progress()
	unknownCallers.Wait()

	fake.override(discoveryPath, unavailable)
	fake.override("/keys", unavailable)
	progress()
	fetches := fake.count("/keys")
	if limit := int(time.Since(start)/minFetchInterval) + 1; fetches > limit {
		t.Errorf("%d fetches, want at most %d", fetches, limit)
	}
	t.Logf("calls: %d HTTP, %d on new websockets, %d on an open one, %d with unknown key IDs; %d fetches",
		valid[0].Load(), valid[1].Load(), valid[2].Load(), unknown.Load(), fetches)
}
