//go:build unix

package clustertest_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/mpregtest"
)

// BenchmarkLookup measures each kind of call to a node with an entry authorizer, among few registrations and among many.
func BenchmarkLookup(b *testing.B) {
	for _, layout := range []string{"remote", "local", "functions"} {
		for _, n := range []int{50, 5000, 50000} {
			b.Run(fmt.Sprintf("%s/%d", layout, n), func(b *testing.B) {
				entry, provider := lookupCluster(b, layout, n)
				for _, c := range lookupCalls(b.Context(), entry, provider) {
					b.Run(c.name, func(b *testing.B) {
						b.ReportAllocs()
						start := cpuTime(b)
						for b.Loop() {
							if err := c.call(); !errors.Is(err, c.want) {
								b.Fatalf("got %v, want %v", err, c.want)
							}
						}
						b.ReportMetric(float64(cpuTime(b)-start)/float64(b.N), "cpu-ns/op")
					})
				}
			})
		}
	}
}

type lookupCall struct {
	name string
	call func() error
	want error
}

func lookupCalls(ctx context.Context, entry, provider *mpreg.Server) []lookupCall {
	call := func(function string, opts ...mpreg.CallOption) func() error {
		client := entry.Client().With(opts...)
		return func() error {
			_, err := client.Call(ctx, function, mpreg.Input(strings.NewReader("x")))
			return err
		}
	}
	handler := entry.HTTP()
	post := func() error {
		w := httptest.NewRecorder()
		handler.ServeHTTP(w, httptest.NewRequestWithContext(ctx, http.MethodPut, "http://127.0.0.1/call/get", strings.NewReader("x")))
		if w.Code != http.StatusOK {
			return errors.New(w.Body.String())
		}
		return nil
	}
	return []lookupCall{
		{"no locs", call("get"), nil},
		{"shard", call("get", mpreg.At("shard9", "gpu")), nil},
		{"node", call("get", mpreg.OnNode(provider.Name()), mpreg.At("us")), nil},
		{"key", call("get", mpreg.Key("k")), nil},
		{"prefer", call("get", mpreg.Prefer("us")), nil},
		{"upload", post, nil},
		{"unknown loc", call("get", mpreg.At("eu", "nowhere")), mpreg.Unavailable},
		{"unknown loc on node", call("get", mpreg.OnNode(provider.Name()), mpreg.At("nowhere")), mpreg.Unavailable},
		{"unknown function", call("nothing"), mpreg.Unavailable},
		{"dead shard", call("get", mpreg.At("shard1")), mpreg.Unavailable},
		{"never together", call("get", mpreg.At("eu", "cold")), mpreg.Unavailable},
	}
}

// lookupCluster returns nodes with n registrations. A quarter as many, including shard1, have been withdrawn.
func lookupCluster(b *testing.B, layout string, n int) (entry, provider *mpreg.Server) {
	b.Helper()
	registration := func(i int) (function string, locs []string) {
		function = "get"
		if layout == "functions" && i >= 50 {
			function = fmt.Sprint("get", i)
		}
		return function, append([][]string{{"eu", "hot"}, {"us", "cold"}}[i%2], fmt.Sprint("shard", i))
	}
	get := mpreg.Func(func(io.Reader) {})
	c := mpregtest.NewCluster(b, 2,
		mpregtest.Config(func(_ int, cfg *mpreg.Config) { cfg.Resources = []string{"gpu"} }),
		mpregtest.ServerOptions(func(int) []mpreg.ServerOption {
			return []mpreg.ServerOption{
				mpreg.WithLogger(slog.New(slog.DiscardHandler)),
				mpreg.WithEntryAuthorizer(func(context.Context, *mpreg.Invocation) error { return nil }),
			}
		}),
		mpregtest.Setup(func(node int, s *mpreg.Server) error {
			for i := range node * n * 5 / 4 {
				function, locs := registration(i)
				s.MustRegister(function, get, locs...)
			}
			return nil
		}))
	provider = c.Node(1).Server()
	for i := 1; i < n*5/4; i += 5 {
		function, locs := registration(i)
		provider.Unregister(function, locs...)
	}
	c.WaitConverged()
	if layout == "local" {
		return provider, provider
	}
	return c.Node(0).Server(), provider
}
