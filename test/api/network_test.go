package mpreg_test

import (
	"context"
	"errors"
	"iter"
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
	"github.com/mpreg/mpreg/mpregtest"
)

// slowRate is the bandwidth of a slow connection in each direction, in bytes per second of fake time.
const slowRate = 1_000_000

// slowConn is a connection without buffers whose reads and writes take time.
type slowConn struct{ net.Conn }

func (c slowConn) Read(p []byte) (int, error) {
	n, err := c.Conn.Read(p[:min(len(p), 8<<10)])
	testkit.Pass(time.Duration(n) * time.Second / slowRate)
	return n, err
}

func (c slowConn) Write(p []byte) (int, error) {
	testkit.Pass(time.Duration(len(p)) * time.Second / slowRate)
	return c.Conn.Write(p)
}

// congestion has the functions of the tests of slow connections.
type congestion struct{ puts, late atomic.Int64 }

func (f *congestion) register(s *mpreg.Server) {
	s.MustRegister("get", func(n int) []byte { return make([]byte, n) })
	s.MustRegister("put", func(ctx context.Context, _ []byte, deadline time.Time) {
		f.puts.Add(1)
		if own, _ := ctx.Deadline(); own.Sub(deadline) > 200*time.Millisecond {
			f.late.Add(1)
		}
	})
	s.MustRegister("feed", endlessBytes)
	s.MustRegister("sink", func(in iter.Seq2[[]byte, error]) {
		for _, err := range in {
			if err != nil {
				return
			}
		}
	})
}

func endlessBytes(size int) iter.Seq2[[]byte, error] {
	return func(yield func([]byte, error) bool) {
		for item, more := make([]byte, size), true; more; {
			more = yield(item, nil)
		}
	}
}

// onSlowPaths runs a test whose client reaches the functions over a slow connection: its own, or one between nodes.
func onSlowPaths(t *testing.T, test func(t *testing.T, f *congestion, c *mpreg.Client)) {
	connectOnSlowPaths(t, func(t *testing.T, f *congestion, connect func() *mpreg.Client) { test(t, f, connect()) })
}

// connectOnSlowPaths is like onSlowPaths for any number of clients.
func connectOnSlowPaths(t *testing.T, test func(t *testing.T, f *congestion, connect func() *mpreg.Client)) {
	for _, path := range []string{"direct", "relayed"} {
		t.Run(path, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				t.Cleanup(func() { testkit.Pass(time.Minute) }) // for reads and writes that are in progress
				network := testkit.NewNetwork("far", "near")
				slowly := mpreg.WithDialer(func(ctx context.Context, _, addr string) (net.Conn, error) {
					conn, err := network.Dial(ctx, "", addr)
					return slowConn{conn}, err
				})
				f := new(congestion)
				far := nodetest.Serve(t, mpreg.Config{Name: "far"}, mpreg.WithListener(network["far"]), slowly)
				f.register(far)
				url, dialer := "ws://far", slowly
				if path == "relayed" {
					near := nodetest.Serve(t, mpreg.Config{Name: "near", Peers: []string{url}}, mpreg.WithListener(network["near"]), slowly)
					nodetest.Acquainted(t, near, far)
					url, dialer = "ws://near", mpreg.WithDialer(network.Dial)
				}
				test(t, f, func() *mpreg.Client { return nodetest.Connect(t, url, dialer, mpreg.WithCodec(codec.CBOR{})) })
			})
		})
	}
}

// TestSmallCallOvertakesTransfers has many transfers of each kind in both directions.
func TestSmallCallOvertakesTransfers(t *testing.T) {
	onSlowPaths(t, func(t *testing.T, _ *congestion, c *mpreg.Client) {
		ctx, stop := context.WithCancel(t.Context())
		var transfers sync.WaitGroup
		var idle atomic.Int64
		for i := range 12 {
			size := []int{1000, 30_000, 200_000}[i%3]
			idle.Add(1)
			transfers.Go(func() {
				first := sync.OnceFunc(func() { idle.Add(-1) })
				for _, err := range c.Stream(ctx, "feed", size) {
					if err == nil {
						first()
					}
				}
			})
			transfers.Go(func() { _, _ = c.Call(ctx, "sink", endlessBytes(size)) })
			transfers.Go(func() {
				for ctx.Err() == nil {
					_, _ = c.Call(ctx, "get", size)
				}
			})
		}
		testkit.Pass(10 * time.Second)
		for range 5 {
			if _, err := c.With(mpreg.Timeout(500*time.Millisecond)).Call(ctx, "get", 1); err != nil {
				t.Error(err)
			}
		}
		if n := idle.Load(); n > 0 {
			t.Errorf("%d streams have had no turn", n)
		}
		stop()
		transfers.Wait()
	})
}

// TestCallersTakeTurns has one client queue 20 s of transfers in each direction, which is more than a write queue takes.
func TestCallersTakeTurns(t *testing.T) {
	for _, size := range []int{50_000, 100_000} { // with and without a lane
		connectOnSlowPaths(t, func(t *testing.T, _ *congestion, connect func() *mpreg.Client) {
			heavy, light := connect(), connect().With(mpreg.Timeout(3*time.Second))
			ctx, stop := context.WithCancel(t.Context())
			payload := make([]byte, size)
			var transfers sync.WaitGroup
			for range 20 * slowRate / size {
				transfers.Go(func() { _, _ = heavy.Call(ctx, "get", size) })
				transfers.Go(func() { _, _ = heavy.Call(ctx, "put", payload, time.Time{}) })
			}
			testkit.Pass(time.Second)
			if _, err := light.Call(ctx, "get", size); err != nil {
				t.Errorf("result of %d bytes: %v", size, err)
			}
			if _, err := light.Call(ctx, "put", payload, time.Time{}); err != nil {
				t.Errorf("request of %d bytes: %v", size, err)
			}
			stop()
			transfers.Wait()
		})
	}
}

// offerLoad makes calls at a fixed rate, and returns their errors.
func offerLoad(perSecond, seconds int, call func() error) (failures []error) {
	var mu sync.Mutex
	var calls sync.WaitGroup
	for range perSecond * seconds {
		calls.Go(func() {
			if err := call(); err != nil {
				mu.Lock()
				defer mu.Unlock()
				failures = append(failures, err)
			}
		})
		testkit.Pass(time.Second / time.Duration(perSecond))
	}
	calls.Wait()
	return failures
}

// TestExpiredResultsAreNotSent checks that a connection is free as soon as the calls of a burst have ended.
func TestExpiredResultsAreNotSent(t *testing.T) {
	onSlowPaths(t, func(t *testing.T, _ *congestion, c *mpreg.Client) {
		for _, size := range []int{50_000, 250_000} {
			for _, canceled := range []bool{false, true} {
				get := func() error {
					ctx, cancel := context.WithCancel(t.Context())
					defer cancel()
					caller := c.With(mpreg.Timeout(2 * time.Second))
					if canceled {
						caller = c
						defer time.AfterFunc(2*time.Second, cancel).Stop()
					}
					_, err := caller.Call(ctx, "get", size)
					return err
				}
				if len(offerLoad(3*slowRate/size, 4, get)) == 0 {
					t.Fatal("the burst did not congest the connection")
				}
				if failures := offerLoad(slowRate/size/2, 3, get); len(failures) > 0 {
					t.Errorf("%d bytes, canceled %t: after the burst, %d calls failed: %v", size, canceled, len(failures), failures[0])
				}
			}
		}
	})
}

// TestExpiredRequestsAreNotSent checks that a request that has waited either runs with its caller's deadline, or not at all
// and is reported so.
func TestExpiredRequestsAreNotSent(t *testing.T) {
	onSlowPaths(t, func(t *testing.T, f *congestion, c *mpreg.Client) {
		for _, size := range []int{3000, 50_000, 250_000} {
			f.puts.Store(0)
			calls := 3 * slowRate / size
			failures := offerLoad(calls, 2, func() error {
				ctx, cancel := context.WithTimeout(t.Context(), 2*time.Second)
				defer cancel()
				deadline, _ := ctx.Deadline()
				_, err := c.Call(ctx, "put", make([]byte, size), deadline)
				return err
			})
			mayHaveRun := 2 * calls
			for _, err := range failures {
				if !errors.Is(err, context.DeadlineExceeded) {
					t.Fatal(err)
				}
				if nodetest.AsError(t, err).Executed == mpreg.ExecutedNo {
					mayHaveRun--
				}
			}
			testkit.Pass(time.Minute)
			if puts := int(f.puts.Load()); puts > mayHaveRun || puts > 2*calls*3/4 || f.late.Load() > 0 {
				t.Errorf("%d bytes: of %d calls, %d ran, %d may have run, and %d had a later deadline than their caller",
					size, 2*calls, puts, mayHaveRun, f.late.Load())
			}
		}
	})
}

func TestWithdrawnRequestIsNotExecuted(t *testing.T) {
	onSlowPaths(t, func(t *testing.T, f *congestion, c *mpreg.Client) {
		ctx, cancel := context.WithCancel(t.Context())
		upload := testkit.Later(func() (mpreg.Value, error) { return c.Call(ctx, "sink", endlessBytes(60_000)) })
		testkit.Pass(time.Second + time.Millisecond)
		// A relay withdraws the request at the same time, and its client cannot know that.
		_, err := c.With(mpreg.Timeout(time.Millisecond)).Call(ctx, "put", []byte{}, time.Now())
		if e := nodetest.AsError(t, err); e.Code != mpreg.DeadlineExceeded || e.Executed != mpreg.ExecutedNo && t.Name() == "TestWithdrawnRequestIsNotExecuted/direct" {
			t.Errorf("got %v, executed: %v", err, e.Executed)
		}
		cancel()
		<-upload
		if testkit.Pass(time.Minute); f.puts.Load() > 0 {
			t.Error("the function ran")
		}
	})
}

func integers(n int) iter.Seq2[int, error] {
	return func(yield func(int, error) bool) {
		for i := range n {
			if !yield(i, nil) {
				return
			}
		}
	}
}

// TestStreamsFillDistantConnections sends in 40 round trips what the first windows would allow in 150 or more. The stream
// passes a relay, in both directions.
func TestStreamsFillDistantConnections(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const roundTrip, items = 100 * time.Millisecond, 40_000
		cluster := mpregtest.NewCluster(t, 2, mpregtest.Latency(roundTrip/2), mpregtest.Setup(func(i int, s *mpreg.Server) error {
			if i == 0 {
				return nil
			}
			return s.Register("repeat", func(in iter.Seq2[int, error]) iter.Seq2[int, error] { return in })
		}))
		n := 0
		for i, err := range mpreg.Stream[int](t.Context(), cluster.Node(0).Client(mpreg.Timeout(40*roundTrip)), "repeat", integers(items)) {
			if err != nil || i != n {
				t.Fatalf("item %d: got %d, %v", n, i, err)
			}
			n++
		}
		if n != items {
			t.Errorf("got %d items", n)
		}
	})
}

// TestRelayedItemsCountTowardMemory pauses streams whose items wait at a relay, which then has no memory for another request.
func TestRelayedItemsCountTowardMemory(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cluster := mpregtest.NewCluster(t, 2, mpregtest.Config(func(_ int, cfg *mpreg.Config) { cfg.MaxInFlightBytes = 8 << 20 }))
		new(congestion).register(cluster.Node(1).Server())
		cluster.WaitConverged()
		c := cluster.Node(0).Client(mpreg.WithCodec(codec.CBOR{}))
		ctx, cancel := context.WithCancel(t.Context())
		var streams sync.WaitGroup
		for range 4 {
			streams.Go(func() {
				for range c.Stream(ctx, "feed", 20_000) {
					<-ctx.Done()
				}
			})
			testkit.Pass(time.Second)
		}
		put := func() error {
			_, err := c.Call(t.Context(), "put", make([]byte, 4<<20), time.Now())
			return err
		}
		if e := nodetest.AsError(t, put()); e.Code != mpreg.ResourceExhausted || e.Node != "node-0" {
			t.Errorf("beside the paused streams: %v", e)
		}
		cancel()
		streams.Wait()
		testkit.Pass(time.Second)
		testkit.Must(t, put())
	})
}

// TestRelayedStreamsDoNotLockOutCalls stalls more uploads than their provider has memory for. It cannot tell whose they are.
func TestRelayedStreamsDoNotLockOutCalls(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cluster := mpregtest.NewCluster(t, 2, mpregtest.Config(func(i int, cfg *mpreg.Config) {
			if i == 1 {
				cfg.MaxInFlightBytes = 2 << 20
			}
		}))
		provider, start := cluster.Node(1), make(chan struct{})
		new(congestion).register(provider.Server())
		provider.Server().MustRegister("stall", func(ctx context.Context, in iter.Seq2[[]byte, error]) {
			<-start
			for range in {
				<-ctx.Done()
			}
		})
		cluster.WaitConverged()
		ctx, cancel := context.WithCancel(t.Context())
		c := cluster.Node(0).Client()
		var uploads sync.WaitGroup
		for range 200 {
			uploads.Go(func() { _, _ = c.Call(ctx, "stall", endlessBytes(10_000)) })
		}
		testkit.Pass(time.Second)
		close(start)
		testkit.Pass(time.Second)
		for _, other := range []*mpreg.Client{cluster.Node(0).Client(), provider.Client()} {
			_, err := other.Call(ctx, "get", 1)
			testkit.Must(t, err)
		}
		_, err := c.Call(ctx, "stall", endlessBytes(10_000))
		if e := nodetest.AsError(t, err); e.Code != mpreg.ResourceExhausted || e.Executed != mpreg.ExecutedNo {
			t.Errorf("one more upload: %v", e)
		}
		cancel()
		uploads.Wait()
	})
}
