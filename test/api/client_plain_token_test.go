package mpreg_test

import (
	"context"
	"crypto/tls"
	"errors"
	"net"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/internal/testkit"
	"github.com/mpreg/mpreg/internal/testkit/nodetest"
)

// TestClientWithTLSDialsNoPlainURL counts dials: without a connection, neither a token nor its renewal can leak.
func TestClientWithTLSDialsNoPlainURL(t *testing.T) {
	type options = []mpreg.ClientOption
	withTLS, token := mpreg.WithTLS(new(tls.Config)), mpreg.WithToken("secret")
	tokenFunc := func() mpreg.Option {
		return mpreg.WithTokenFunc(func(context.Context) (string, error) { return "secret", nil })
	}
	peers := func(urls ...string) mpreg.Option {
		return mpreg.WithPeers(func(context.Context) ([]string, error) { return urls, nil })
	}
	for name, row := range map[string]struct {
		urls  string
		opts  options
		dials string // the only address that is dialed, if any
	}{
		"token":            {"ws://a:1", options{withTLS, token}, ""},
		"token function":   {"ws://a:1", options{withTLS, tokenFunc()}, ""},
		"server name":      {"ws://a:1", options{mpreg.WithTLSServerName("a"), token}, ""},
		"several URLs":     {"WS://a:1,dns+ws://b:1,ws://192.0.2.1:1,ws://localhost.example:1", options{withTLS, token}, ""},
		"peers":            {"ws://a:1", options{withTLS, token, peers("ws://b:1", "ws://c:1")}, ""},
		"one URL with TLS": {"ws://a:1,wss://b:1", options{withTLS, token}, "b:1"},
		"a peer with TLS":  {"", options{withTLS, token, peers("ws://a:1", "wss://b:1")}, "b:1"},
		"localhost":        {"ws://localhost:1", options{withTLS, token}, "localhost:1"},
		"loopback":         {"ws://[::1]:1", options{withTLS, token}, "[::1]:1"},
		"no token":         {"ws://a:1", options{withTLS}, "a:1"},
		"no TLS settings":  {"ws://a:1", options{token}, "a:1"},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				var dialed atomic.Bool
				client := nodetest.Connect(t, row.urls, append(row.opts, mpreg.WithDialer(func(_ context.Context, _, address string) (net.Conn, error) {
					if dialed.Store(true); address != row.dials {
						t.Errorf("dialed %s", address)
					}
					return nil, syscall.ECONNREFUSED
				}))...)
				ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
				defer cancel()
				_, err := client.Call(ctx, "echo", 1)
				if row.dials != "" {
					if !dialed.Load() || !errors.Is(err, mpreg.Unavailable) {
						t.Errorf("got %v, want a failed dial of %s", err, row.dials)
					}
					return
				}
				_, waited := client.With(mpreg.WaitForRoute()).Call(ctx, "echo", 1)
				for what, err := range map[string]error{"Call": err, "WaitForRoute": waited, "Ready": client.Ready(ctx)} {
					if testkit.WantError(t, what, err, mpreg.InvalidArgument, mpreg.ExecutedNo) && !strings.Contains(err.Error(), "use wss://") {
						t.Errorf("%s: %q lacks the remedy", what, err)
					}
				}
			})
		})
	}
}
