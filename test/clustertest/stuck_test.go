package clustertest_test

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/internal/hook"
	"github.com/mpreg/mpreg/internal/testkit"
	"github.com/mpreg/mpreg/mpregtest"
)

// largePacket is the size from which a path drops packets in these tests.
const largePacket = 1400

// A stuckRig is a cluster in which node 0 calls node 1, the only provider of the idempotent function wait.
type stuckRig struct {
	*mpregtest.Cluster
	t    *testing.T
	runs atomic.Int32
}

// stuckTrials runs a test with several seeds. What happens to a stuck connection depends on which node has dialed it, and
// on the order of the nodes' random IDs.
func stuckTrials(t *testing.T, name string, nodes int, test func(*stuckRig)) {
	t.Helper()
	trials := 6
	if testing.Short() || nodes > 3 {
		trials = 1
	}
	for trial := range trials {
		inBubble(t, fmt.Sprint(name, " ", trial), func(t *testing.T) {
			r := &stuckRig{t: t}
			r.Cluster = mpregtest.NewCluster(t, nodes, mpregtest.Seeds(1+trial%3), mpregtest.Latency(time.Millisecond))
			r.Node(1).Server().MustRegister("wait", mpreg.Func(r.wait, mpreg.Idempotent()))
			r.WaitConverged()
			testkit.Must(t, r.call(0, 0, time.Second))
			testkit.Pass(15 * time.Second)
			test(r)
		})
	}
}

func (r *stuckRig) wait(ctx context.Context, d time.Duration, padding string) string {
	r.runs.Add(1)
	select {
	case <-time.After(d):
	case <-ctx.Done():
	}
	return padding
}

func (r *stuckRig) call(takes time.Duration, size int, timeout time.Duration) error {
	client := r.Node(0).Server().Client().With(mpreg.Timeout(timeout))
	_, err := client.Call(r.t.Context(), "wait", takes, strings.Repeat("x", size))
	return err
}

// load starts n calls at an interval, and returns the errors of those that fail.
func (r *stuckRig) load(n int, interval time.Duration, call func(i int) error) (failures []error) {
	var mu sync.Mutex
	var calls sync.WaitGroup
	for i := range n {
		calls.Go(func() {
			if err := call(i); err != nil {
				mu.Lock()
				defer mu.Unlock()
				failures = append(failures, err)
			}
		})
		testkit.Pass(interval)
	}
	calls.Wait()
	return failures
}

// isDirect reports whether a call takes a single round trip.
func (r *stuckRig) isDirect() bool {
	start := time.Now()
	testkit.Must(r.t, r.call(0, 0, time.Second))
	return time.Since(start) == 2*time.Millisecond // fake time is exact
}

// TestStuckConnectionMovesIdempotentCalls sends more than the connection buffers, so that some calls are still unsent.
func TestStuckConnectionMovesIdempotentCalls(t *testing.T) {
	for name, fault := range map[string]func(*mpregtest.Cluster){
		"cut":             func(c *mpregtest.Cluster) { cutBothWays(c, 0, 1) },
		"requests cut":    func(c *mpregtest.Cluster) { c.Cut(0, 1) },
		"responses cut":   func(c *mpregtest.Cluster) { c.Cut(1, 0) },
		"requests stuck":  func(c *mpregtest.Cluster) { hook.MakeStuck(c, 0, 1, 0) },
		"responses stuck": func(c *mpregtest.Cluster) { hook.MakeStuck(c, 1, 0, 0) },
	} {
		test := func(r *stuckRig) {
			fault(r.Cluster)
			failures := r.load(60, 200*time.Millisecond, func(int) error { return r.call(0, 20_000, 10*time.Second) })
			if len(failures) > 0 {
				r.t.Errorf("%d calls failed: %v", len(failures), failures[0])
			}
		}
		stuckTrials(t, name, 3, test)
		if !testing.Short() {
			stuckTrials(t, name+" among 20 nodes", 20, test)
		}
	}
}

// TestShortCutKeepsLongCalls heals a cut before the calls on it are retried, which would make them start over.
func TestShortCutKeepsLongCalls(t *testing.T) {
	for name, cut := range map[string]func(*mpregtest.Cluster){
		"both ways": func(c *mpregtest.Cluster) { cutBothWays(c, 0, 1) },
		"requests":  func(c *mpregtest.Cluster) { c.Cut(0, 1) },
		"responses": func(c *mpregtest.Cluster) { c.Cut(1, 0) },
	} {
		stuckTrials(t, name, 3, func(r *stuckRig) {
			done := testkit.Later(func() (struct{}, error) { return struct{}{}, r.call(30*time.Second, 0, 31*time.Second) })
			testkit.Pass(10 * time.Second)
			cut(r.Cluster)
			testkit.Pass(6 * time.Second)
			r.Heal()
			testkit.Must(r.t, (<-done).Err)
		})
	}
}

// TestLateResponseDoesNotReviveCutConnection lets a response pass a connection whose other direction is cut.
func TestLateResponseDoesNotReviveCutConnection(t *testing.T) {
	stuckTrials(t, "requests cut", 3, func(r *stuckRig) {
		r.Node(1).Server().MustRegister("slow", func() { testkit.Pass(12 * time.Second) })
		r.WaitConverged()
		slow := testkit.Later(func() (mpreg.Value, error) { return r.Node(0).Server().Client().Call(r.t.Context(), "slow") })
		testkit.Pass(100 * time.Millisecond)
		r.Cut(0, 1)
		testkit.Must(r.t, (<-slow).Err)
		testkit.Must(r.t, r.call(0, 0, time.Second))
		r.Heal()
		testkit.Pass(time.Second)
		if !r.isDirect() {
			r.t.Error("calls use a relay after the cut has ended")
		}
	})
}

// TestOneStuckConnectionIsReplaced checks that calls do not stay on a relay for a fault that has passed.
func TestOneStuckConnectionIsReplaced(t *testing.T) {
	stuckTrials(t, "twice, minutes apart", 3, func(r *stuckRig) {
		for range 2 {
			hook.MakeStuck(r.Cluster, 0, 1, 0)
			testkit.Must(r.t, r.call(0, 0, 10*time.Second))
			testkit.Pass(5 * time.Second)
			if !r.isDirect() {
				r.t.Error("calls use a relay, although the new connection works")
			}
			testkit.Pass(70 * time.Second)
		}
	})
}

// TestPathThatDropsLargePackets makes every tenth call large, so that each new connection soon gets stuck.
func TestPathThatDropsLargePackets(t *testing.T) {
	for name, from := range map[string]int{"requests": 0, "responses": 1} {
		stuckTrials(t, name, 3, func(r *stuckRig) {
			call := func(i int) error {
				if i%10 == 0 {
					return r.call(0, 2*largePacket, time.Second)
				}
				return r.call(0, 0, time.Second)
			}
			hook.MakeStuck(r.Cluster, from, 1-from, largePacket)
			r.load(60, 500*time.Millisecond, call)
			if failures := r.load(100, 500*time.Millisecond, call); len(failures) > 0 {
				r.t.Errorf("%d calls failed after two connections got stuck: %v", len(failures), failures[0])
			}
			r.Heal()
			testkit.Pass(2 * time.Minute)
			if !r.isDirect() {
				r.t.Error("calls still use a relay after the path was repaired")
			}
		})
	}
}

// TestRelayedCallSurvivesItsRelay: the error of a relay is no error of the provider, although there is a direct link too.
func TestRelayedCallSurvivesItsRelay(t *testing.T) {
	for name, fault := range map[string]func(*stuckRig){
		"crash": func(r *stuckRig) { r.Node(2).Kill() },
		"stop":  func(r *stuckRig) { _ = r.Node(2).Stop() },
		"cut":   func(r *stuckRig) { r.Cut(2, 1) },
	} {
		stuckTrials(t, name, 3, func(r *stuckRig) {
			for range 2 {
				hook.MakeStuck(r.Cluster, 0, 1, 0)
				testkit.Must(r.t, r.call(0, 0, time.Minute))
				testkit.Pass(5 * time.Second)
				testkit.Must(r.t, r.call(0, 0, time.Minute))
			}
			if r.isDirect() {
				r.t.Fatal("calls take no relay")
			}
			time.AfterFunc(time.Second, func() { fault(r) })
			testkit.Must(r.t, r.call(40*time.Second, 0, 5*time.Minute)) // longer than the relay's DrainTimeout
		})
	}
}

// TestStuckConnectionsWarnOnce keeps a path faulty for over an hour, after which other warnings are repeated.
func TestStuckConnectionsWarnOnce(t *testing.T) {
	testkit.Slow(t)
	inBubble(t, "large packets", func(t *testing.T) {
		var logs [3]testkit.Journal
		r := &stuckRig{t: t}
		r.Cluster = mpregtest.NewCluster(t, len(logs), mpregtest.ServerOptions(func(i int) []mpreg.ServerOption {
			return []mpreg.ServerOption{mpreg.WithLogger(logs[i].Logger())}
		}))
		r.Node(1).Server().MustRegister("wait", mpreg.Func(r.wait, mpreg.Idempotent()))
		r.WaitConverged()
		hook.MakeStuck(r.Cluster, 0, 1, largePacket)
		r.load(400, 10*time.Second, func(int) error { return r.call(0, 2*largePacket, time.Second) })
		log := strings.Join(logs[0].Take(), "\n")
		if got := strings.Count(log, "keep getting stuck"); got != 1 {
			t.Errorf("the caller has warned %d times, want once:\n%s", got, log)
		}
	})
}

// TestStuckConnectionWithoutRelay checks that calls use their connection again if the preferred relay goes away.
func TestStuckConnectionWithoutRelay(t *testing.T) {
	stuckTrials(t, "relay cut off", 3, func(r *stuckRig) {
		for range 2 {
			hook.MakeStuck(r.Cluster, 0, 1, 0)
			testkit.Must(r.t, r.call(0, 0, 10*time.Second))
			testkit.Pass(5 * time.Second)
			r.isDirect()
		}
		if r.isDirect() {
			r.t.Fatal("calls do not prefer the relay")
		}
		cutBothWays(r.Cluster, 2, 1)
		testkit.Pass(10 * time.Second)
		testkit.Must(r.t, r.call(0, 0, 3*time.Second)) // the relay may first wait for a dial
		r.Node(2).Kill()
		testkit.Pass(time.Second)
		testkit.Must(r.t, r.call(0, 0, time.Second))
	})
}

// TestPausesKeepLongCalls pauses a provider repeatedly, so that gossip stops suspecting it. No connection counts as cut.
func TestPausesKeepLongCalls(t *testing.T) {
	stuckTrials(t, "provider", 3, func(r *stuckRig) {
		r.runs.Store(0)
		done := testkit.Later(func() (struct{}, error) { return struct{}{}, r.call(time.Minute, 0, 61*time.Second) })
		for range 5 {
			testkit.Pass(2 * time.Second)
			r.Node(1).Freeze()
			testkit.Pass(5500 * time.Millisecond)
			r.Node(1).Thaw()
		}
		testkit.Must(r.t, (<-done).Err)
		if runs := r.runs.Load(); runs != 1 {
			r.t.Errorf("the function ran %d times, want once", runs)
		}
		if !r.isDirect() {
			r.t.Error("calls use a relay, although no connection is stuck")
		}
	})
}

// TestPauseKeepsCallsOfDrainingNode pauses a provider that gossip cannot suspect, and that would reject a retry.
func TestPauseKeepsCallsOfDrainingNode(t *testing.T) {
	stuckTrials(t, "provider", 3, func(r *stuckRig) {
		done := testkit.Later(func() (struct{}, error) { return struct{}{}, r.call(20*time.Second, 0, time.Minute) })
		testkit.Pass(time.Second)
		stopped := testkit.Later(func() (struct{}, error) { return struct{}{}, r.Node(1).Stop() })
		testkit.Pass(6 * time.Second)
		r.Node(1).Freeze()
		testkit.Pass(5500 * time.Millisecond)
		r.Node(1).Thaw()
		testkit.Must(r.t, (<-done).Err)
		testkit.Must(r.t, (<-stopped).Err)
	})
}

// TestRepeatedCutsAreNotStuckConnections cuts a path twice within a minute. No new connection works meanwhile.
func TestRepeatedCutsAreNotStuckConnections(t *testing.T) {
	stuckTrials(t, "both ways", 3, func(r *stuckRig) {
		for range 2 {
			cutBothWays(r.Cluster, 0, 1)
			testkit.Must(r.t, r.call(0, 0, 15*time.Second))
			r.Heal()
			testkit.Pass(10 * time.Second)
			if !r.isDirect() {
				r.t.Error("calls use a relay after the cut has ended")
			}
		}
	})
}

// TestReplacedConnectionKeepsLongCall lets credentials expire during a call. Its connection then carries no heartbeats.
func TestReplacedConnectionKeepsLongCall(t *testing.T) {
	authenticate := func(context.Context, mpreg.Credentials) (mpreg.Identity, error) {
		return mpreg.Identity{Node: true, Expires: time.Now().Add(20 * time.Second)}, nil
	}
	inBubble(t, "expiry", func(t *testing.T) {
		r := &stuckRig{t: t}
		r.Cluster = mpregtest.NewCluster(t, 3, mpregtest.ServerOptions(func(int) []mpreg.ServerOption {
			return []mpreg.ServerOption{mpreg.WithAuthenticator(authenticate), mpreg.WithToken("node")}
		}))
		r.Node(1).Server().MustRegister("wait", mpreg.Func(r.wait, mpreg.Idempotent()))
		r.WaitConverged()
		testkit.Must(t, r.call(35*time.Second, 0, 36*time.Second))
	})
}

// outage keeps the open connections between nodes 0 and 1 quiet for longer than new ones, as TCP's backoff does.
func (r *stuckRig) outage(backoff time.Duration) {
	hook.MakeStuck(r.Cluster, 0, 1, 0)
	hook.MakeStuck(r.Cluster, 1, 0, 0)
	testkit.Pass(backoff)
	r.Heal()
}

// TestOutagesAreNotStuckConnections checks that calls stay on the new connection even before the old one has recovered.
func TestOutagesAreNotStuckConnections(t *testing.T) {
	for _, backoff := range []time.Duration{6400 * time.Millisecond, 12600 * time.Millisecond} {
		for name, pending := range map[string]time.Duration{"idle": 0, "with a pending call": time.Minute} {
			stuckTrials(t, fmt.Sprint(name, " for ", backoff), 3, func(r *stuckRig) {
				go func() { _ = r.call(pending, 0, time.Hour) }()
				for range 3 {
					testkit.Pass(time.Second)
					time.AfterFunc(6*time.Second, func() {
						if !r.isDirect() {
							r.t.Error("calls use a relay, although the new connection works")
						}
					})
					r.outage(backoff)
					testkit.Pass(3 * time.Second)
					if !r.isDirect() {
						r.t.Fatal("calls use a relay after the outage")
					}
				}
			})
		}
	}
}

// TestRelayEndsWhenStuckConnectionRecovers has a connection that stays stuck, and then one that had only paused.
func TestRelayEndsWhenStuckConnectionRecovers(t *testing.T) {
	stuckTrials(t, "second recovers", 3, func(r *stuckRig) {
		for range 2 {
			hook.MakeStuck(r.Cluster, 0, 1, 0)
			hook.MakeStuck(r.Cluster, 1, 0, 0)
			testkit.Pass(7 * time.Second)
			r.isDirect()
		}
		if r.isDirect() {
			r.t.Fatal("calls do not prefer the relay")
		}
		r.Heal()
		testkit.Pass(3 * time.Second)
		if !r.isDirect() {
			r.t.Error("calls use a relay, although the connections have recovered")
		}
	})
}

// TestCutMovesUnsentCallsThatNameTheirNode has calls whose senders wait, behind one that fills the connection's buffer.
func TestCutMovesUnsentCallsThatNameTheirNode(t *testing.T) {
	stuckTrials(t, "both ways", 3, func(r *stuckRig) {
		client := r.Node(0).Server().Client().With(mpreg.OnNode("node-1"), mpreg.Timeout(time.Minute))
		cutBothWays(r.Cluster, 0, 1)
		failures := r.load(6, 100*time.Millisecond, func(i int) error {
			view := client
			if i%2 == 1 { // events make the call a stream between the nodes
				view = client.With(mpreg.OnEvent(func(mpreg.Event) {}))
			}
			_, err := view.Call(r.t.Context(), "wait", 0, strings.Repeat("x", 400_000))
			return err
		})
		if len(failures) > 0 {
			r.t.Errorf("%d calls failed: %v", len(failures), failures[0])
		}
	})
}

// TestConnectionThatClosesBeforeItRecoversWasNotStuck has outages after which one direction waits for a later retransmission
// than the other. The nodes close the old connection meanwhile.
func TestConnectionThatClosesBeforeItRecoversWasNotStuck(t *testing.T) {
	const down, backoff = 6700 * time.Millisecond, 13500 * time.Millisecond
	for name, from := range map[string]int{"requests": 0, "responses": 1} {
		stuckTrials(t, name, 3, func(r *stuckRig) {
			for range 2 {
				hook.MakeStuck(r.Cluster, from, 1-from, 0)
				cutBothWays(r.Cluster, 0, 1)
				testkit.Pass(down)
				r.Partition() // unlike Heal, it leaves the old connection stuck
				testkit.Pass(backoff - down)
				r.Heal()
				testkit.Pass(5 * time.Second)
				if !r.isDirect() {
					r.t.Fatal("calls use a relay after the outage")
				}
			}
		})
	}
}

// TestLargeResponsesOfUnreachableProviderTakeARelay has a provider that must dial each new connection, and notices late
// that it has to.
func TestLargeResponsesOfUnreachableProviderTakeARelay(t *testing.T) {
	inBubble(t, "responses", func(t *testing.T) {
		r := &stuckRig{t: t}
		r.Cluster = mpregtest.NewCluster(t, 3, mpregtest.Config(func(i int, cfg *mpreg.Config) { cfg.Unreachable = i == 1 }))
		r.Node(1).Server().MustRegister("wait", mpreg.Func(r.wait, mpreg.Idempotent()))
		r.WaitConverged()
		hook.MakeStuck(r.Cluster, 1, 0, largePacket)
		call := func(int) error { return r.call(0, 2*largePacket, time.Second) }
		r.load(40, time.Second, call)
		if failures := r.load(40, time.Second, call); len(failures) > 0 {
			t.Errorf("%d calls failed after two connections got stuck: %v", len(failures), failures[0])
		}
	})
}

// TestLargePacketsTakeARelayAlthoughDialsAreSlow checks that a slow handshake is not taken for an outage.
func TestLargePacketsTakeARelayAlthoughDialsAreSlow(t *testing.T) {
	inBubble(t, "authenticator", func(t *testing.T) {
		var delay atomic.Int64
		authenticate := func(context.Context, mpreg.Credentials) (mpreg.Identity, error) {
			testkit.Pass(time.Duration(delay.Load()))
			return mpreg.Identity{Node: true}, nil
		}
		r := &stuckRig{t: t}
		r.Cluster = mpregtest.NewCluster(t, 3, onAllNodes(mpreg.WithAuthenticator(authenticate), mpreg.WithToken("node")))
		r.Node(1).Server().MustRegister("wait", mpreg.Func(r.wait, mpreg.Idempotent()))
		r.WaitConverged()
		delay.Store(int64(2500 * time.Millisecond))
		hook.MakeStuck(r.Cluster, 1, 0, largePacket)
		call := func(int) error { return r.call(0, 2*largePacket, time.Second) }
		r.load(30, time.Second, call)
		if failures := r.load(40, time.Second, call); len(failures) > 0 {
			t.Errorf("%d calls failed after two connections got stuck: %v", len(failures), failures[0])
		}
		delay.Store(0)
	})
}

// TestPeerThatClosesStuckConnectionKeepsTheRelay has a provider that gives up a stuck connection. Its close frame takes the
// direction that has always worked, and so shows no recovery.
func TestPeerThatClosesStuckConnectionKeepsTheRelay(t *testing.T) {
	inBubble(t, "requests", func(t *testing.T) {
		r := &stuckRig{t: t}
		r.Cluster = mpregtest.NewCluster(t, 3, mpregtest.Seeds(1), mpregtest.Latency(time.Millisecond),
			mpregtest.Config(func(i int, cfg *mpreg.Config) { cfg.Unreachable = i == 1 }))
		r.Node(1).Server().MustRegister("wait", mpreg.Func(r.wait, mpreg.Idempotent()))
		r.Node(1).Server().MustRegister("once", func() {})
		r.WaitConverged()
		client := r.Node(0).Server().Client().With(mpreg.Timeout(time.Hour))
		for range 2 {
			hook.MakeStuck(r.Cluster, 0, 1, 0)
			go func() { _, _ = client.Call(t.Context(), "once") }() // keeps the caller from closing the connection
			testkit.Pass(10 * time.Second)
		}
		if r.isDirect() {
			t.Fatal("calls do not prefer the relay")
		}
		r.Cut(0, 1) // once the first connection times out, the provider has no usable one, and closes the second
		testkit.Pass(12 * time.Second)
		r.Partition() // unlike Heal, it leaves the old connections stuck
		testkit.Pass(20 * time.Second)
		if r.isDirect() {
			t.Error("calls have left the relay, although no connection has recovered")
		}
	})
}

// TestConnectionThatGetsStuckAsItOpensIsReplaced tries each round trip of a new connection. If the dialer's first gossip is
// lost, only the dialer uses the connection, so it has to notice the fault by itself.
func TestConnectionThatGetsStuckAsItOpensIsReplaced(t *testing.T) {
	const latency = time.Millisecond
	for trips := range 3 {
		inBubble(t, fmt.Sprint("after round trip ", trips), func(t *testing.T) {
			r := &stuckRig{t: t}
			var armed atomic.Bool
			authenticate := func(context.Context, mpreg.Credentials) (mpreg.Identity, error) {
				if armed.Swap(false) {
					time.AfterFunc(time.Duration(trips)*2*latency+latency/2, func() { hook.MakeStuck(r.Cluster, 0, 1, 0) })
				}
				return mpreg.Identity{Node: true}, nil
			}
			r.Cluster = mpregtest.NewCluster(t, 3, mpregtest.Latency(latency),
				onAllNodes(mpreg.WithAuthenticator(authenticate), mpreg.WithToken("node")),
				mpregtest.Config(func(i int, cfg *mpreg.Config) { cfg.Unreachable = i == 0 }))
			r.Node(1).Server().MustRegister("wait", mpreg.Func(r.wait, mpreg.Idempotent()))
			r.WaitConverged()
			testkit.Pass(15 * time.Second)
			armed.Store(true)
			hook.MakeStuck(r.Cluster, 0, 1, 0)
			const twoRetries = 22 * time.Second // a call may get stuck on both connections
			failures := r.load(30, time.Second, func(int) error { return r.call(0, 0, twoRetries) })
			if armed.Load() || len(failures) > 0 {
				t.Errorf("no new connection: %v; failed calls: %v", armed.Load(), failures)
			}
		})
	}
}
