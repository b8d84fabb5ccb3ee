package mpreg_test

import (
	"context"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/codec"
	"github.com/mpreg/mpreg/internal/testkit"
	"github.com/mpreg/mpreg/internal/testkit/nodetest"
)

// payload is the message that all benchmarks of the project use.
type payload struct {
	Name string
	N    int
	Data [100]byte
}

// codecs are the codecs that the benchmarks compare.
var codecs = map[string]codec.Codec{"json": codec.JSON{}, "cbor": codec.CBOR{}}

// BenchmarkEcho calls a typed function over loopback, with one call at a time on the
// connection, and with 64.
func BenchmarkEcho(b *testing.B) {
	for name, c := range codecs {
		s := nodetest.Serve(b, mpreg.Config{})
		testkit.Must(b, s.Register("typed", func(p payload) payload { return p }))
		client := nodetest.Connect(b, s.URL(), mpreg.WithCodec(c))
		testkit.Must(b, client.Ready(b.Context()))
		b.Run(name+"/callers=1", func(b *testing.B) { echoFrom(b, client, 1) })
		b.Run(name+"/callers=64", func(b *testing.B) { echoFrom(b, client, 64) })
	}
}

// BenchmarkCalls compares calls that ask for more than a result with those that do not.
func BenchmarkCalls(b *testing.B) {
	withContext := func(_ context.Context, p payload) payload { return p }
	authorizer := mpreg.WithAuthorizer(func(context.Context, *mpreg.Invocation) error { return nil })
	observer := mpreg.WithObserver(func(context.Context, mpreg.Event) {})
	for _, kind := range []struct {
		name    string
		fn      any
		locs    []string
		node    []mpreg.ServerOption
		calls   []mpreg.CallOption
		timeout time.Duration
	}{
		{name: "plain", fn: func(p payload) payload { return p }},
		{name: "context", fn: withContext},
		{name: "deadline", fn: func(p payload) payload { return p }, timeout: time.Hour},
		{name: "locs", fn: withContext, locs: []string{"gpu", "zone=a"}, calls: []mpreg.CallOption{mpreg.At("gpu", "zone=a")}},
		{name: "header", fn: withContext, calls: []mpreg.CallOption{mpreg.Header("tenant", "a")}},
		{name: "authorizer", fn: withContext, node: []mpreg.ServerOption{authorizer}},
		{name: "observer", fn: withContext, node: []mpreg.ServerOption{observer}},
		{
			name: "all", fn: withContext, locs: []string{"gpu", "zone=a"}, timeout: time.Hour,
			node:  []mpreg.ServerOption{authorizer, observer},
			calls: []mpreg.CallOption{mpreg.At("gpu", "zone=a"), mpreg.Header("tenant", "a")},
		},
	} {
		b.Run(kind.name, func(b *testing.B) {
			s := nodetest.Serve(b, mpreg.Config{}, kind.node...)
			testkit.Must(b, s.Register("typed", kind.fn, kind.locs...))
			client := nodetest.Connect(b, s.URL(), mpreg.WithCodec(codec.CBOR{}))
			testkit.Must(b, client.Ready(b.Context()))
			ctx := b.Context()
			if kind.timeout > 0 {
				var cancel context.CancelFunc
				ctx, cancel = context.WithTimeout(ctx, kind.timeout)
				defer cancel()
			}
			echo(ctx, b, client.With(kind.calls...), 64)
		})
	}
}

// BenchmarkRelay is BenchmarkEcho through a node that does not offer the function.
func BenchmarkRelay(b *testing.B) {
	for name, c := range codecs {
		far := nodetest.Serve(b, mpreg.Config{})
		testkit.Must(b, far.Register("typed", func(p payload) payload { return p }))
		near := nodetest.Serve(b, mpreg.Config{Peers: []string{far.URL()}})
		nodetest.Acquainted(b, near, far)
		client := nodetest.Connect(b, near.URL(), mpreg.WithCodec(c))
		testkit.Must(b, client.Ready(b.Context()))
		b.Run(name+"/callers=1", func(b *testing.B) { echoFrom(b, client, 1) })
		b.Run(name+"/callers=64", func(b *testing.B) { echoFrom(b, client, 64) })
	}
}

// BenchmarkNodeClient is BenchmarkEcho without a connection.
func BenchmarkNodeClient(b *testing.B) {
	for name, c := range codecs {
		b.Run(name, func(b *testing.B) {
			s := nodetest.Serve(b, mpreg.Config{}, mpreg.WithCodec(c))
			testkit.Must(b, s.Register("typed", func(p payload) payload { return p }))
			echoFrom(b, s.Client(), 1)
		})
	}
}

// echoFrom shares b.N calls among callers.
func echoFrom(b *testing.B, c *mpreg.Client, callers int) {
	b.Helper()
	echo(b.Context(), b, c, callers)
}

func echo(ctx context.Context, b *testing.B, c *mpreg.Client, callers int) {
	b.Helper()
	b.ReportAllocs()
	want := payload{Name: "benchmark", N: 42}
	var begun atomic.Int64
	var running sync.WaitGroup
	b.ResetTimer()
	for range callers {
		running.Go(func() {
			for begun.Add(1) <= int64(b.N) {
				got, err := mpreg.Call[payload](ctx, c, "typed", want)
				if err != nil || got != want {
					b.Errorf("got %v, %v; want %v", got, err, want)
				}
			}
		})
	}
	running.Wait()
}

// BenchmarkGraph sends a chain of three commands, over loopback and within the node.
func BenchmarkGraph(b *testing.B) {
	s := nodetest.Serve(b, mpreg.Config{})
	testkit.Must(b, s.Register("add1", func(n int) int { return n + 1 }))
	for _, row := range []struct {
		name   string
		client *mpreg.Client
	}{{"socket", nodetest.Connect(b, s.URL())}, {"node", s.Client()}} {
		b.Run(row.name, func(b *testing.B) {
			testkit.Must(b, row.client.Ready(b.Context()))
			r := mpreg.NewRequest()
			last := r.Add("add1", r.Add("add1", r.Add("add1", 1)))
			b.ReportAllocs()
			for b.Loop() {
				response, err := row.client.Do(b.Context(), r)
				testkit.Must(b, err)
				if n, err := mpreg.Get[int](response, last); err != nil || n != 4 {
					b.Fatalf("got %d, %v; want 4", n, err)
				}
			}
		})
	}
}
