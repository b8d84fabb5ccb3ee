package clustertest_test

import (
	"cmp"
	"context"
	"errors"
	"iter"
	"log/slog"
	"net"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/internal/testkit"
	"github.com/mpreg/mpreg/mpregtest"
)

// A holdingDialer can hold the traffic of a client's open connections, while new ones work.
type holdingDialer struct {
	cluster *mpregtest.Cluster
	latest  atomic.Pointer[holdingConn]
	// bytesPerSecond limits the reads of each connection that has no limit of its own, unless it is 0.
	bytesPerSecond atomic.Int64
	// isShared makes the reads of all connections take turns, as they do behind one bottleneck.
	isShared atomic.Bool
	turn     chan struct{}
}

type holdingConn struct {
	net.Conn
	readsFrom, writesFrom atomic.Int64 // Unix times in ns
	dialer                *holdingDialer
	ownBytesPerSecond     atomic.Int64
	received              atomic.Int64
	closed                chan struct{}
	once                  sync.Once
}

func (d *holdingDialer) dial(ctx context.Context, network, addr string) (net.Conn, error) {
	raw, err := d.cluster.Dial(ctx, network, addr)
	if err != nil {
		return nil, err
	}
	c := &holdingConn{Conn: raw, dialer: d, closed: make(chan struct{})}
	d.latest.Store(c)
	return c, nil
}

// hold delays the directions of the latest connection.
func (d *holdingDialer) hold(reads, writes time.Duration) { d.latest.Load().hold(reads, writes) }

func (c *holdingConn) hold(reads, writes time.Duration) {
	c.readsFrom.Store(time.Now().Add(reads).UnixNano())
	c.writesFrom.Store(time.Now().Add(writes).UnixNano())
}

func (c *holdingConn) waitUntil(at *atomic.Int64) {
	if d := time.Until(time.Unix(0, at.Load())); d > 0 {
		select {
		case <-time.After(d):
		case <-c.closed:
		}
	}
}

func (c *holdingConn) Read(p []byte) (int, error) {
	const packet = 1500
	rate := cmp.Or(c.ownBytesPerSecond.Load(), c.dialer.bytesPerSecond.Load())
	if rate > 0 {
		p = p[:min(len(p), packet)]
	}
	n, err := c.Conn.Read(p)
	c.received.Add(int64(n))
	c.waitUntil(&c.readsFrom)
	if c.dialer.isShared.Load() {
		c.dialer.turn <- struct{}{}
		defer func() { <-c.dialer.turn }()
	}
	if rate > 0 {
		testkit.Delay(time.Duration(n) * time.Second / time.Duration(rate))
	}
	return n, err
}

func (c *holdingConn) Write(p []byte) (int, error) {
	c.waitUntil(&c.writesFrom)
	return c.Conn.Write(p)
}

func (c *holdingConn) Close() error {
	c.once.Do(func() { close(c.closed) })
	return c.Conn.Close()
}

// A recoveryRig has an idempotent client of one node, and counts the runs of its function f.
type recoveryRig struct {
	holdingDialer
	client        *mpreg.Client
	runs, running atomic.Int32
}

func newRecoveryRig(t *testing.T, f func(context.Context) error) *recoveryRig {
	t.Helper()
	r := new(recoveryRig)
	r.turn = make(chan struct{}, 1)
	r.cluster = mpregtest.NewCluster(t, 1, mpregtest.Latency(time.Millisecond))
	r.cluster.Node(0).Server().MustRegister("f", func(ctx context.Context, _ ...string) error {
		r.running.Add(1)
		defer r.running.Add(-1)
		r.runs.Add(1)
		return f(ctx)
	})
	r.client = r.cluster.Client(mpreg.WithDialer(r.dial), mpreg.Idempotent())
	testkit.Must(t, r.client.Ready(t.Context()))
	return r
}

// connectOnce replaces the client with one whose dials hang after the first, until the returned function is called.
func (r *recoveryRig) connectOnce(t *testing.T) (release func()) {
	t.Helper()
	var hasDialed atomic.Bool
	released := make(chan struct{})
	r.client = r.cluster.Client(mpreg.Idempotent(), mpreg.WithDialer(func(ctx context.Context, network, addr string) (net.Conn, error) {
		if hasDialed.Swap(true) {
			select {
			case <-released:
			case <-ctx.Done():
				return nil, ctx.Err()
			}
		}
		return r.dial(ctx, network, addr)
	}))
	testkit.Must(t, r.client.Ready(t.Context()))
	return func() { close(released) }
}

func (r *recoveryRig) start(t *testing.T, args ...any) <-chan testkit.Outcome[mpreg.Value] {
	return testkit.Later(func() (mpreg.Value, error) { return r.client.Call(t.Context(), "f", args...) })
}

// backoff is how long TCP keeps a connection quiet after an outage of about 4 s.
const backoff = 6400 * time.Millisecond

// lead is how long before a silence of backoff a call must begin, so that its client knows that it is ahead of a hedge.
const lead = 4 * time.Second

func TestWhichHedgesEndWhenTheirConnectionRecovers(t *testing.T) {
	const recent, slow = 100 * time.Millisecond, 250_000
	for name, test := range map[string]struct {
		lead, silence  time.Duration
		oneWay         bool // the writes stay held
		items, size    int  // of a stream that begins during the silence, with 20 items per second
		bytesPerSecond int64
		want           int32 // attempts that continue
	}{
		"an old call":                     {lead: lead, silence: backoff, want: 1},
		"an old call, a longer pause":     {lead: lead, silence: 9 * time.Second, want: 2},
		"a much older call, that pause":   {lead: 2 * lead, silence: 9 * time.Second, want: 1},
		"an old call, one way":            {lead: lead, silence: backoff, oneWay: true, items: 1, size: 10, want: 2},
		"an old call, one way, much data": {lead: lead, silence: backoff, oneWay: true, items: 1, size: 100_000, want: 2},
		"a recent call":                   {lead: recent, silence: backoff, want: 2},
		"a fast link, a large value":      {lead: recent, silence: backoff, items: 1, size: 3_000_000, want: 2},
		"a fast link, a feed":             {lead: recent, silence: backoff, items: 200, size: 30_000, want: 2},
		"a slow link, a feed":             {lead: recent, silence: backoff, items: 200, size: 30_000, bytesPerSecond: slow, want: 2},
	} {
		inBubble(t, name, func(t *testing.T) {
			r := newRecoveryRig(t, func(ctx context.Context) error { return workFor(ctx, test.lead+15*time.Second) })
			r.cluster.Node(0).Server().MustRegister("other", func() iter.Seq2[string, error] {
				return func(yield func(string, error) bool) {
					testkit.Pass(test.lead + 2*time.Second)
					for i := 0; i < test.items && yield(strings.Repeat("x", test.size), nil); i++ {
						testkit.Delay(50 * time.Millisecond)
					}
				}
			})
			r.bytesPerSecond.Store(test.bytesPerSecond)
			go func() {
				for range r.client.Stream(t.Context(), "other") { // a stream is not hedged
					continue
				}
			}()
			done := r.start(t)
			testkit.Pass(test.lead)
			writes := test.silence
			if test.oneWay {
				writes = time.Minute
			}
			r.hold(test.silence, writes)
			testkit.Pass(test.silence - 100*time.Millisecond)
			if got := r.running.Load(); got != 2 {
				t.Fatalf("%d attempts run during the silence, want 2", got)
			}
			testkit.Pass(3 * time.Second)
			if got := r.running.Load(); got != test.want {
				t.Errorf("%d attempts run afterwards, want %d", got, test.want)
			}
			testkit.Must(t, (<-done).Err)
		})
	}
}

// TestHedgeThatIsAheadMeetsTheDeadline makes a call during a silence, so that its first attempt starts too late.
func TestHedgeThatIsAheadMeetsTheDeadline(t *testing.T) {
	for name, test := range map[string]struct {
		work  time.Duration
		again bool // the connection goes silent once more
	}{
		"one silence":  {work: 4 * time.Second},
		"two silences": {work: 20 * time.Second, again: true},
	} {
		inBubble(t, name, func(t *testing.T) {
			r := newRecoveryRig(t, func(ctx context.Context) error { return workFor(ctx, test.work) })
			r.client = r.client.With(mpreg.Timeout(test.work + 6*time.Second))
			first := r.latest.Load()
			first.hold(backoff, backoff)
			done := r.start(t)
			if test.again {
				testkit.Pass(backoff + time.Second)
				first.hold(time.Hour, time.Hour)
			}
			if err := (<-done).Err; err != nil || r.runs.Load() != 2 {
				t.Errorf("got %v after %d runs, want a result after 2", err, r.runs.Load())
			}
		})
	}
}

func TestFailedHedgeIsNotRepeated(t *testing.T) {
	inBubble(t, "two silences", func(t *testing.T) {
		r := newRecoveryRig(t, func(ctx context.Context) error {
			return errors.Join(workFor(ctx, 4*time.Second), errors.New("sold out"))
		})
		first := r.latest.Load()
		first.hold(backoff, backoff)
		done := r.start(t)
		testkit.Pass(backoff + 300*time.Millisecond)
		first.hold(9*time.Second, 9*time.Second)
		testkit.WantError(t, "the call", (<-done).Err, mpreg.Failed, mpreg.ExecutedYes)
		if runs := r.runs.Load(); runs != 2 {
			t.Errorf("the function ran %d times, want 2", runs)
		}
	})
}

// TestFunctionsErrorAfterASilence has a function that fails in its first run.
func TestFunctionsErrorAfterASilence(t *testing.T) {
	for name, test := range map[string]struct {
		after    time.Duration // from the recovery until the error
		hedgeErr error
		wait     time.Duration // from the error until the call ends, at most
		served   bool
	}{
		"with the recovery":                 {after: -time.Second, wait: lead + 6*time.Second, served: true},
		"shortly after it":                  {after: 400 * time.Millisecond, wait: lead + 6*time.Second, served: true},
		"with the recovery, and both fail":  {after: -time.Second, wait: lead + 6*time.Second, hedgeErr: errors.New("late")},
		"after the hedge has been canceled": {after: 700 * time.Millisecond, wait: 100 * time.Millisecond},
	} {
		inBubble(t, name, func(t *testing.T) {
			var hasRun atomic.Bool
			r := newRecoveryRig(t, func(ctx context.Context) error {
				err := test.hedgeErr
				if !hasRun.Swap(true) {
					err = errors.New("sold out")
				}
				return errors.Join(workFor(ctx, lead+backoff+test.after), err)
			})
			r.cluster.Node(0).Server().MustRegister("other", workFor)
			go func() { _, _ = r.client.Call(t.Context(), "other", time.Hour) }() // keeps the first connection open
			done := r.start(t)
			testkit.Pass(lead)
			r.hold(backoff, backoff)
			testkit.Pass(backoff + test.after + test.wait)
			if len(done) == 0 || r.runs.Load() != 2 || r.running.Load() != 0 {
				t.Fatalf("%d calls have ended, with %d runs of which %d continue", len(done), r.runs.Load(), r.running.Load())
			}
			if err := (<-done).Err; test.served {
				testkit.Must(t, err)
			} else if e, ok := errors.AsType[*mpreg.Error](err); !ok || e.Executed != mpreg.ExecutedYes || e.Message != "sold out" {
				t.Errorf("got %v, want the error of the first run", err)
			}
		})
	}
}

// TestFunctionsErrorDoesNotWaitForTheNextConnection has a hedge that cannot be sent.
func TestFunctionsErrorDoesNotWaitForTheNextConnection(t *testing.T) {
	inBubble(t, "dials hang", func(t *testing.T) {
		r := newRecoveryRig(t, func(context.Context) error { return errors.New("sold out") })
		r.connectOnce(t)
		r.hold(backoff, 0)
		done := r.start(t)
		testkit.Pass(backoff + 100*time.Millisecond)
		if len(done) == 0 {
			t.Fatal("the call waits for another connection")
		}
		testkit.WantError(t, "the call", (<-done).Err, mpreg.Failed, mpreg.ExecutedYes)
	})
}

func TestHedgeWithoutAConnection(t *testing.T) {
	inBubble(t, "the deadline passes", func(t *testing.T) {
		r := newRecoveryRig(t, func(context.Context) error { return nil })
		r.connectOnce(t)
		r.hold(time.Hour, time.Hour)
		_, err := r.client.With(mpreg.Timeout(8*time.Second)).Call(t.Context(), "f")
		testkit.WantError(t, "the call", err, mpreg.DeadlineExceeded, mpreg.ExecutedMaybe)
	})
	// The pong may wait behind the response, whose first 64 KiB then show the recovery.
	for name, after := range map[string]time.Duration{"after the recovery": 400 * time.Millisecond, "later": 2 * time.Second} {
		inBubble(t, "one opens "+name, func(t *testing.T) {
			r := newRecoveryRig(t, func(context.Context) error { return nil })
			r.cluster.Node(0).Server().MustRegister("report", func() string {
				r.runs.Add(1)
				return strings.Repeat("x", 2_000_000)
			})
			time.AfterFunc(backoff+after, r.connectOnce(t))
			r.bytesPerSecond.Store(250_000)
			r.hold(backoff, backoff)
			if _, err := r.client.Call(t.Context(), "report"); err != nil || r.runs.Load() != 1 {
				t.Errorf("got %v after %d runs, want a result after 1", err, r.runs.Load())
			}
		})
	}
}

// TestHedgeRestartsIfTheRecoveredNodeCannotServe has a node that denies the call well after the hedge was canceled.
func TestHedgeRestartsIfTheRecoveredNodeCannotServe(t *testing.T) {
	inBubble(t, "denied", func(t *testing.T) {
		deny := mpreg.WithEntryAuthorizer(func(context.Context, *mpreg.Invocation) error {
			testkit.Pass(lead + backoff + time.Second)
			return errors.New("cannot reach the policy store")
		})
		c := mpregtest.NewCluster(t, 2, mpregtest.ServerOptions(func(i int) []mpreg.ServerOption {
			return [][]mpreg.ServerOption{{deny}, nil}[i]
		}))
		c.Node(1).Server().MustRegister("f", workFor)
		c.WaitConverged()
		client := c.ClientOf([]int{0, 1}, mpreg.Idempotent())
		testkit.Must(t, client.Ready(t.Context()))
		time.AfterFunc(lead, c.Node(0).Freeze)
		time.AfterFunc(lead+backoff, c.Node(0).Thaw)
		_, err := client.Call(t.Context(), "f", 5*time.Second)
		testkit.Must(t, err)
	})
}

// TestCanceledHedgeCountsAsMaybeExecuted has a call whose first attempt and second hedge are both denied.
func TestCanceledHedgeCountsAsMaybeExecuted(t *testing.T) {
	inBubble(t, "two silences", func(t *testing.T) {
		var hedges atomic.Int32
		errDenied := errors.New("cannot reach the policy store")
		denyLate := mpreg.WithEntryAuthorizer(func(context.Context, *mpreg.Invocation) error {
			testkit.Pass(lead + 3*backoff)
			return errDenied
		})
		allowOnce := mpreg.WithEntryAuthorizer(func(context.Context, *mpreg.Invocation) error {
			if hedges.Add(1) > 1 {
				return errDenied
			}
			return nil
		})
		c := mpregtest.NewCluster(t, 2, mpregtest.ServerOptions(func(i int) []mpreg.ServerOption {
			return [][]mpreg.ServerOption{{denyLate}, {allowOnce}}[i]
		}))
		c.Node(1).Server().MustRegister("f", workFor)
		c.WaitConverged()
		client := c.ClientOf([]int{0, 1}, mpreg.Idempotent())
		testkit.Must(t, client.Ready(t.Context()))
		time.AfterFunc(lead, c.Node(0).Freeze)
		time.AfterFunc(lead+backoff, c.Node(0).Thaw)
		time.AfterFunc(lead+backoff+time.Second, c.Node(0).Freeze)
		time.AfterFunc(lead+3*backoff-time.Second, c.Node(0).Thaw)
		_, err := client.Call(t.Context(), "f", 20*time.Second)
		testkit.WantError(t, "the call", err, mpreg.PermissionDenied, mpreg.ExecutedMaybe)
		if got := hedges.Load(); got != 2 {
			t.Errorf("got %d hedges, want 2", got)
		}
	})
}

// TestHedgeEndsAnAttemptThatWaitsToBeSent fills the connection's queue.
func TestHedgeEndsAnAttemptThatWaitsToBeSent(t *testing.T) {
	inBubble(t, "queue full", func(t *testing.T) {
		r := newRecoveryRig(t, func(context.Context) error { return nil })
		r.hold(time.Minute, time.Minute)
		var calls []<-chan testkit.Outcome[mpreg.Value]
		for range 150 {
			calls = append(calls, r.start(t, strings.Repeat("x", 60_000)))
		}
		testkit.Pass(backoff)
		for _, done := range calls {
			if len(done) == 0 {
				t.Fatal("a call still waits for the silent connection")
			}
			testkit.Must(t, (<-done).Err)
		}
	})
}

func TestAllCallsSurviveARepeatedSilence(t *testing.T) {
	const calls = 300 // more than the retry budget
	inBubble(t, "three silences", func(t *testing.T) {
		r := newRecoveryRig(t, func(context.Context) error { return nil })
		r.client = r.client.With(mpreg.Timeout(10 * time.Second))
		for range 3 {
			r.hold(time.Hour, time.Hour)
			var pending []<-chan testkit.Outcome[mpreg.Value]
			for range calls {
				pending = append(pending, r.start(t))
			}
			for _, done := range pending {
				testkit.Must(t, (<-done).Err)
			}
		}
	})
}

func TestCallIsHedgedAgainIfTheRecoveryDoesNotLast(t *testing.T) {
	inBubble(t, "silent for good", func(t *testing.T) {
		r := newRecoveryRig(t, func(ctx context.Context) error { return workFor(ctx, 11500*time.Millisecond) })
		first := r.latest.Load()
		done := r.start(t)
		testkit.Pass(lead)
		first.hold(backoff, backoff)
		testkit.Pass(backoff + 500*time.Millisecond)
		first.hold(time.Hour, time.Hour)
		testkit.Pass(20 * time.Second) // two probes and a run, but less than the keepalive
		if len(done) == 0 || r.runs.Load() != 3 {
			t.Fatalf("%d calls have ended after %d runs, want one after 3", len(done), r.runs.Load())
		}
		testkit.Must(t, (<-done).Err)
	})
}

func TestRecoveredConnectionIsNotHedgedAgain(t *testing.T) {
	inBubble(t, "long call", func(t *testing.T) {
		r := newRecoveryRig(t, func(ctx context.Context) error { return workFor(ctx, time.Minute) })
		done := r.start(t)
		testkit.Pass(100 * time.Millisecond)
		r.hold(backoff, backoff)
		if err := (<-done).Err; err != nil || r.runs.Load() != 2 {
			t.Errorf("got %v after %d runs, want a result after 2", err, r.runs.Load())
		}
	})
}

// TestOtherCallsOfAnIdempotentClientAreNotHedged reuses the buffers of idempotent calls.
func TestOtherCallsOfAnIdempotentClientAreNotHedged(t *testing.T) {
	inBubble(t, "a view", func(t *testing.T) {
		r := newRecoveryRig(t, func(context.Context) error { return nil })
		client := r.cluster.Client(mpreg.WithDialer(r.dial))
		_, err := client.With(mpreg.Idempotent()).Call(t.Context(), "f")
		testkit.Must(t, err)
		r.hold(backoff, backoff)
		_, err = client.Call(t.Context(), "f")
		testkit.Pass(time.Second)
		if err != nil || r.runs.Load() != 2 {
			t.Errorf("got %v, and %d runs for 2 calls", err, r.runs.Load())
		}
	})
}

// TestHedgeEndsACallerThatReadsItsSocket needs a real socket, which sequential callers read themselves.
func TestHedgeEndsACallerThatReadsItsSocket(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	listener, url := testkit.Listen(t)
	s, err := mpreg.NewServer(mpreg.Config{}, mpreg.WithListener(listener), mpreg.WithLogger(slog.New(slog.DiscardHandler)))
	testkit.Must(t, err)
	var serving sync.WaitGroup
	serving.Go(func() { _ = s.Serve(t.Context()) })
	t.Cleanup(serving.Wait)
	proxy := testkit.NewProxy(t, url)
	client := mpreg.NewClient(proxy.URL+","+url, mpreg.Idempotent(), mpreg.WithKeepalive(0, time.Hour), mpreg.WithLogger(slog.New(slog.DiscardHandler)))
	defer client.Close()
	defer proxy.Close()
	for i := range 100 {
		if i == 99 {
			proxy.Freeze()
		}
		_, err := client.Call(context.Background(), "echo", i) // without a deadline, nothing else ends the read
		testkit.Must(t, err)
	}
}
