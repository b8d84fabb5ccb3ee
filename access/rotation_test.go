package access

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/internal/testkit"
	"github.com/mpreg/mpreg/internal/testkit/nodetest"
)

// openPatiently opens the provider's access file for a test in real time, in which a stall of the machine must
// not pass for an outage.
func openPatiently(t *testing.T, fake *fakeProvider) (*File, *remoteKeys) {
	f, err := Open(file(t, fake.accessFile("")))
	testkit.Must(t, err)
	keys := f.source.Latest(testkit.Quiet).jwt.remote()
	keys.maxWait, keys.provider.timeout = testkit.Patience, testkit.Patience
	return f, keys
}

// serveWithProvider starts a provider on loopback, and a node that discovers its keys.
func serveWithProvider(t *testing.T) (*fakeProvider, *httptest.Server, *mpreg.Server) {
	fake := newFakeProvider(t, "first")
	site := httptest.NewServer(fake)
	t.Cleanup(site.Close)
	fake.issuer = site.URL
	f, _ := openPatiently(t, fake)
	return fake, site, nodetest.Serve(t, mpreg.Config{HandshakeTimeout: testkit.Patience}, f.Options(testkit.Quiet)...)
}

// callHTTP calls echo and returns the status.
func callHTTP(t *testing.T, node *mpreg.Server, token string) int {
	request := httptest.NewRequest(http.MethodPost, "http"+strings.TrimPrefix(node.URL(), "ws")+"/call/echo", strings.NewReader("1"))
	request.RequestURI = ""
	request.Header.Set("Authorization", "Bearer "+token)
	request.Header.Set("Content-Type", "application/json")
	response, err := http.DefaultClient.Do(request)
	if err != nil {
		t.Error(err)
		return 0
	}
	defer response.Body.Close()
	io.Copy(io.Discard, response.Body)
	return response.StatusCode
}

// callWebsocket calls echo on a new connection.
func callWebsocket(ctx context.Context, node *mpreg.Server, token string) error {
	client := mpreg.NewClient(node.URL(), mpreg.WithToken(token), mpreg.WithLogger(testkit.Quiet))
	defer client.Close()
	_, err := client.Call(ctx, "echo", 1)
	return err
}

// TestRotationUnderLoad has the provider sign with a key as soon as it publishes it, while tokens with
// unknown key IDs use up the permitted fetches. Then the provider goes down.
func TestRotationUnderLoad(t *testing.T) {
	t.Parallel()
	fake, site, node := serveWithProvider(t)
	start := time.Now()
	var token atomic.Value
	token.Store(fake.token("first"))
	open := nodetest.Connect(t, node.URL(), mpreg.WithToken(fake.token("first")))

	ctx, stop := context.WithCancel(t.Context())
	var callers sync.WaitGroup
	defer callers.Wait()
	defer stop()
	repeat := func(ctx context.Context, callers *sync.WaitGroup, n int, call func() error) *atomic.Int64 {
		calls := new(atomic.Int64)
		for range n {
			callers.Go(func() {
				pace := time.NewTicker(10 * time.Millisecond) // or new connections could use up the machine's ports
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
		if status := callHTTP(t, node, token); status != want {
			return fmt.Errorf("status %d, want %d", status, want)
		}
		return nil
	}
	valid := []*atomic.Int64{
		repeat(ctx, &callers, 4, func() error { return post(token.Load().(string), http.StatusOK) }),
		repeat(ctx, &callers, 2, func() error { return callWebsocket(t.Context(), node, token.Load().(string)) }),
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

	site.Close()
	progress()
	fetches := fake.count("/keys")
	if limit := int(time.Since(start)/minFetchInterval) + 1; fetches > limit {
		t.Errorf("%d fetches, want at most %d", fetches, limit)
	}
	t.Logf("calls: %d HTTP, %d on new websockets, %d on an open one, %d with unknown key IDs; %d fetches",
		valid[0].Load(), valid[1].Load(), valid[2].Load(), unknown.Load(), fetches)
}
