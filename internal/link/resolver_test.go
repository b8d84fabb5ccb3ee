package link_test

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/mpreg/mpreg/internal/link"
	"github.com/mpreg/mpreg/internal/testkit"
)

// fakeDNS responds after a delay, like a resolver whose first nameserver is down.
type fakeDNS struct {
	after     time.Duration
	addresses []string
	err       error
	lookups   int
}

func (r *fakeDNS) lookup(ctx context.Context, _ string) ([]string, error) {
	r.lookups++
	addresses, err := r.addresses, r.err
	select {
	case <-time.After(r.after):
		return addresses, err
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

// resolver returns a Resolver backed by r, whose lookups are canceled when the test ends.
func (r *fakeDNS) resolver(t *testing.T) *link.Resolver {
	ctx, cancel := context.WithCancel(t.Context())
	var running sync.WaitGroup
	t.Cleanup(func() { cancel(); running.Wait() })
	return link.NewResolver(ctx, running.Go, r.lookup)
}

// TestResolverOutlastsItsCaller checks that a lookup that outlives its caller serves a
// later attempt.
func TestResolverOutlastsItsCaller(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := &fakeDNS{after: 5 * time.Second, addresses: []string{"10.0.0.1"}}
		n := r.resolver(t)
		start := time.Now()
		var got []string
		var err error
		for try := range 3 {
			ctx, cancel := context.WithTimeout(t.Context(), 2*time.Second)
			got, err = n.Resolve(ctx, "db")
			cancel()
			if wrong := errors.Is(err, context.DeadlineExceeded) != (try < 2); wrong {
				t.Errorf("attempt %d: %v, %v", try, got, err)
			}
		}
		if took := time.Since(start); len(got) != 1 || r.lookups != 1 || took != 5*time.Second {
			t.Errorf("got %v (%v) after %d lookups and %v", got, err, r.lookups, took)
		}

		// From now on no dial waits for the resolver, unless it is fast.
		r.addresses = []string{"10.0.0.2"}
		start = time.Now()
		if got, err := n.Resolve(t.Context(), "db"); err != nil || got[0] != "10.0.0.1" || time.Since(start) != link.Stagger {
			t.Errorf("got %v, %v after %v, want the last address after %v", got, err, time.Since(start), link.Stagger)
		}
		testkit.Pass(time.Minute)
		if got, err := n.Resolve(t.Context(), "db"); err != nil || got[0] != "10.0.0.2" {
			t.Errorf("got %v, %v, want the address that was found meanwhile", got, err)
		}
	})
}

func TestResolverAfterAFailedLookup(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := &fakeDNS{err: &net.DNSError{Err: "server misbehaving", Name: "db", IsTemporary: true}}
		n := r.resolver(t)
		if got, err := n.Resolve(t.Context(), "db"); !errors.Is(err, r.err) {
			t.Errorf("got %v, %v, want the error of the lookup", got, err)
		}
		failure := r.err
		r.addresses, r.err = []string{"10.0.0.1"}, nil
		if got, err := n.Resolve(t.Context(), "db"); err != nil || len(got) != 1 {
			t.Errorf("got %v, %v", got, err)
		}
		r.addresses, r.err = nil, failure
		if got, err := n.Resolve(t.Context(), "db"); err != nil || len(got) != 1 {
			t.Errorf("got %v, %v, want the addresses from before the resolver failed", got, err)
		}
		r.err = &net.DNSError{Err: "no such host", Name: "db", IsNotFound: true}
		if got, err := n.Resolve(t.Context(), "db"); !errors.Is(err, r.err) {
			t.Errorf("got %v, %v, want the error: the name is gone", got, err)
		}
	})
}

func TestResolverInterleavesFamilies(t *testing.T) {
	for _, c := range []struct{ found, want []string }{
		{nil, []string{}},
		{[]string{"10.0.0.1", "10.0.0.2"}, []string{"10.0.0.1", "10.0.0.2"}},
		{[]string{"fe80::1%eth0", "::2", "::3", "10.0.0.1"}, []string{"fe80::1%eth0", "10.0.0.1", "::2", "::3"}},
		{[]string{"10.0.0.1", "10.0.0.2", "::1"}, []string{"10.0.0.1", "::1", "10.0.0.2"}},
	} {
		synctest.Test(t, func(t *testing.T) {
			r := &fakeDNS{addresses: c.found}
			got, err := r.resolver(t).Resolve(t.Context(), "db")
			if diff := cmp.Diff(c.want, got); diff != "" || err != nil {
				t.Errorf("%v: %v; want -, got +:\n%s", c.found, err, diff)
			}
		})
	}
	synctest.Test(t, func(t *testing.T) {
		r := new(fakeDNS)
		n := r.resolver(t)
		for _, address := range []string{"127.0.0.1", "::1", "fe80::1%lo"} {
			if got, err := n.Resolve(t.Context(), address); err != nil || len(got) != 1 || got[0] != address || r.lookups != 0 {
				t.Errorf("%s: got %v, %v after %d lookups, want the address itself", address, got, err, r.lookups)
			}
		}
	})
}

// TestDialTriesAllAddresses checks that Dial reaches the healthy server although the first
// address refuses connections and the second hangs.
func TestDialTriesAllAddresses(t *testing.T) {
	frozen := listen(t, "127.0.0.2:0") // the kernel accepts connections, but nothing responds
	_, port, err := net.SplitHostPort(frozen.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	links := make(chan *link.Link, 1)
	healthy := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		l, err := link.Accept(w, r, link.Config{}, nil)
		if err != nil {
			t.Error(err)
		}
		links <- l
	}))
	_ = healthy.Listener.Close()
	healthy.Listener = listen(t, "127.0.0.3:"+port)
	healthy.Start()
	defer healthy.Close()

	r := &fakeDNS{addresses: []string{"127.0.0.4", "127.0.0.2", "127.0.0.3"}}
	url := fmt.Sprintf("ws://node.test:%s", port)
	l, err := link.Dial(t.Context(), url, link.DialOptions{Resolver: r.resolver(t)}, link.Config{})
	if err != nil {
		t.Fatal(err)
	}
	defer l.Abort(nil)
	defer (<-links).Abort(nil)
	if want := "127.0.0.3:" + port; l.RemoteAddr() != want {
		t.Errorf("the link leads to %s, want %s", l.RemoteAddr(), want)
	}
}

// listen listens on an address of the loopback network. Not all systems have more than one.
func listen(t *testing.T, address string) net.Listener {
	var config net.ListenConfig
	l, err := config.Listen(t.Context(), "tcp", address)
	if err != nil {
		t.Skip(err)
	}
	t.Cleanup(func() { _ = l.Close() })
	return l
}
