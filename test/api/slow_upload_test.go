package mpreg_test

import (
	"bytes"
	"context"
	"crypto/tls"
	"io"
	"net"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/codec"
	"github.com/mpreg/mpreg/internal/testkit"
	"github.com/mpreg/mpreg/internal/testkit/nodetest"
)

// bottleneck is a slow network with a queue in each direction.
type bottleneck struct {
	network testkit.Network
	rate    int // bytes per second
	queue   int // packets
	dials   atomic.Int32
	frozen  atomic.Bool // packets are still accepted, as by the kernel of a frozen process
}

const packetBytes = 1000

// dialer returns the option to dial through b. Its goroutines end with the test.
func (b *bottleneck) dialer(t *testing.T) mpreg.Option {
	var running sync.WaitGroup
	t.Cleanup(running.Wait)
	return mpreg.WithDialer(func(ctx context.Context, network, addr string) (net.Conn, error) {
		b.dials.Add(1)
		far, err := b.network.Dial(ctx, network, addr)
		if err != nil {
			return nil, err
		}
		near, relay := net.Pipe()
		running.Go(func() { b.carry(far, relay) })
		running.Go(func() { b.carry(relay, far) })
		return near, nil
	})
}

func (b *bottleneck) carry(to, from net.Conn) {
	defer to.Close()
	packets := make(chan []byte, b.queue)
	go func() {
		defer close(packets)
		for {
			p := make([]byte, packetBytes)
			n, err := from.Read(p)
			if err != nil {
				return
			}
			packets <- p[:n]
		}
	}()
	for p := range packets {
		testkit.Pass(time.Duration(len(p)) * time.Second / time.Duration(b.rate))
		if !b.frozen.Load() {
			_, _ = to.Write(p)
		}
	}
}

// serve starts the node of a host, with functions for large values.
func (b *bottleneck) serve(t *testing.T, host string, cfg mpreg.Config, opts ...mpreg.ServerOption) *mpreg.Server {
	s := nodetest.NewServer(t, cfg, append(opts, mpreg.WithListener(b.network[host]))...)
	s.MustRegister(host+".size", func(value []byte) int { return len(value) })
	s.MustRegister(host+".make", func(size int) []byte { return make([]byte, size) })
	s.MustRegister(host+".count", func(r io.Reader) (int64, error) { return io.Copy(io.Discard, r) })
	nodetest.Run(t, s)
	return s
}

// TestSlowTransferIsNotSilence makes transfers that take longer than all keepalive timeouts. A ping waits
// behind them, in a short queue or in one that takes the whole transfer at once.
func TestSlowTransferIsNotSilence(t *testing.T) {
	for name, test := range map[string]struct {
		rate, queue int
		tls         bool
	}{
		"short queue":            {20_000, 32, false},
		"long queue":             {20_000, 1000, false},
		"TLS":                    {20_000, 32, true},
		"slower than TLS record": {4000, 1000, true},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				b := &bottleneck{network: testkit.NewNetwork("a"), rate: test.rate, queue: test.queue}
				url := "ws://a"
				var nodeOptions []mpreg.ServerOption
				options := []mpreg.ClientOption{b.dialer(t), mpreg.WithCodec(codec.CBOR{})}
				if test.tls {
					cert, _ := certificate(t)
					url = "wss://a"
					nodeOptions = append(nodeOptions, mpreg.WithTLS(&tls.Config{Certificates: []tls.Certificate{cert}}))
					options = append(options, mpreg.WithTLS(&tls.Config{InsecureSkipVerify: true}))
				}
				b.serve(t, "a", mpreg.Config{}, nodeOptions...)
				client := nodetest.Connect(t, url, options...).With(mpreg.Timeout(time.Hour))
				value := make([]byte, 45*test.rate)
				for function, arg := range map[string]any{"a.size": value, "a.count": mpreg.Input(bytes.NewReader(value)), "a.make": len(value)} {
					if _, err := client.Call(t.Context(), function, arg); err != nil {
						t.Errorf("%s: %v", function, err)
					}
				}
				if n := b.dials.Load(); n != 1 {
					t.Errorf("the client dialed %d times, want once", n)
				}
			})
		})
	}
}

// TestFreezeDuringSlowUpload checks that writes that still succeed do not hide a frozen node.
func TestFreezeDuringSlowUpload(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := &bottleneck{network: testkit.NewNetwork("a"), rate: 20_000, queue: 32}
		dialer := b.dialer(t)
		b.serve(t, "a", mpreg.Config{})
		client := nodetest.Connect(t, "ws://a", dialer, mpreg.WithCodec(codec.CBOR{})).With(mpreg.Timeout(time.Minute))
		ended := make(chan error)
		go func() {
			_, err := client.Call(t.Context(), "a.size", make([]byte, 2<<20))
			ended <- err
		}()
		testkit.Pass(10 * time.Second)
		b.frozen.Store(true)
		testkit.Pass(4 * time.Second)
		if b.dials.Load() == 1 {
			t.Error("the client has not looked for another node 4 s after its node froze")
		}
		if err := <-ended; err == nil {
			t.Error("a frozen node responded")
		}
	})
}

// TestSaturatedLinkBetweenNodes checks that gossip stuck behind a transfer makes no node suspect.
func TestSaturatedLinkBetweenNodes(t *testing.T) {
	for name, queue := range map[string]int{"short queue": 32, "long queue": 1000} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				b := &bottleneck{network: testkit.NewNetwork("a", "b"), rate: 20_000, queue: queue}
				dialer := b.dialer(t)
				far := b.serve(t, "b", mpreg.Config{}, dialer)
				near := b.serve(t, "a", mpreg.Config{Peers: []string{"ws://b"}}, dialer)
				nodetest.Acquainted(t, near, far)
				ctx, stop := context.WithCancel(t.Context())
				var watchers sync.WaitGroup
				for _, s := range []*mpreg.Server{near, far} {
					watchers.Go(func() {
						for e := range s.Watch(ctx) {
							if e.Member.State != mpreg.MemberAlive {
								t.Errorf("a node became %s", e.Member.State)
							}
						}
					})
				}
				client := near.Client().With(mpreg.Timeout(time.Hour))
				for function, arg := range map[string]any{"b.size": make([]byte, 600_000), "b.make": 600_000} {
					if _, err := client.Call(ctx, function, arg); err != nil {
						t.Errorf("%s: %v", function, err)
					}
				}
				stop()
				watchers.Wait()
			})
		})
	}
}
