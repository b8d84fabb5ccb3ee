package clientconn

import (
	"context"
	"errors"
	"net"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/mpreg/mpreg/internal/link"
	"github.com/mpreg/mpreg/internal/rpcerr"
	"github.com/mpreg/mpreg/internal/testkit"
	"github.com/mpreg/mpreg/internal/wire"
)

func TestMain(m *testing.M) { testkit.Main(m) }

// newOffline returns a Conn whose dials fail without using the network.
func newOffline(t *testing.T, urls []string, o *Options) *Conn {
	t.Helper()
	o.Dial = func(context.Context, string, string) (net.Conn, error) { return nil, syscall.ECONNREFUSED }
	c := New(urls, o)
	t.Cleanup(func() { _ = c.Close() })
	return c
}

func TestExchangeWithoutLink(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newOffline(t, []string{"ws://127.0.0.1:1"}, new(Options))
		check := func(waitForRoute bool, want error) {
			t.Helper()
			ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
			defer cancel()
			_, err := c.Exchange(ctx, &RoundTrip{Request: &wire.Request{WaitForRoute: waitForRoute}})
			if !errors.Is(err, want) || rpcerr.From(err).Executed != rpcerr.ExecutedNo {
				t.Errorf("Exchange = %v, want %v and not executed", err, want)
			}
		}
		check(false, rpcerr.Unavailable)
		check(true, context.DeadlineExceeded)
		if err := c.Close(); err != nil {
			t.Fatal(err)
		}
		check(true, rpcerr.ErrClosed)
	})
}

func TestConnectErrorCode(t *testing.T) {
	wrong := rpcerr.New(rpcerr.WrongCluster, rpcerr.ExecutedNo, "wrong cluster")
	for _, tt := range []struct {
		err  error
		want rpcerr.Code
	}{
		{syscall.ECONNREFUSED, rpcerr.Unavailable},
		{&link.StatusError{Code: 401}, rpcerr.Unauthenticated},
		{&link.StatusError{Code: 403}, rpcerr.PermissionDenied},
		{link.Failures{wrong, wrong}, rpcerr.WrongCluster},
		{link.Failures{wrong, syscall.ECONNREFUSED}, rpcerr.Unavailable},
	} {
		if got := connectError(tt.err).Code; got != tt.want {
			t.Errorf("connectError(%v) has code %v, want %v", tt.err, got, tt.want)
		}
	}
}
