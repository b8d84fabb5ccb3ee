package clustertest_test

import (
	"context"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/internal/testkit"
)

const reportSize = 4_000_000

// newDownloadRig returns a rig with a function "report", and the first connection. The rates are in bytes per second.
func newDownloadRig(t *testing.T, firstRate, hedgeRate int64, secondRun time.Duration) (*recoveryRig, *holdingConn) {
	t.Helper()
	r := newRecoveryRig(t, func(ctx context.Context) error { return workFor(ctx, 8*time.Second) })
	r.cluster.Node(0).Server().MustRegister("report", func(ctx context.Context) (string, error) {
		var err error
		if r.runs.Add(1) == 2 {
			err = workFor(ctx, secondRun)
		}
		return strings.Repeat("x", reportSize), err
	})
	first := r.latest.Load()
	first.ownBytesPerSecond.Store(firstRate)
	r.bytesPerSecond.Store(hedgeRate)
	return r, first
}

func TestHedgesDownloadEndsOnlyIfItDelaysTheFirst(t *testing.T) {
	const slow = 250_000
	for name, test := range map[string]struct {
		shared        bool
		first, hedge  int64         // bytes per second
		lead, silence time.Duration // without a lead, the first attempt reaches the node after the hedge
		secondRun     time.Duration
		canceled      bool
	}{
		"shared":                            {shared: true, first: slow, hedge: slow, silence: backoff, canceled: true},
		"shared, the first is ahead":        {shared: true, first: slow, hedge: slow, lead: lead, silence: backoff, canceled: true},
		"shared, the hedge is half done":    {shared: true, first: slow, hedge: slow, silence: backoff, secondRun: 9 * time.Second},
		"shared, the first still runs":      {shared: true, first: slow, hedge: slow, silence: backoff, secondRun: 20 * time.Second},
		"separate":                          {first: slow, hedge: slow, silence: backoff},
		"separate, the first is slower":     {first: slow / 5, hedge: slow, silence: backoff},
		"separate, it is ahead, but slower": {first: slow / 5, hedge: slow, lead: lead, silence: backoff},
	} {
		inBubble(t, name, func(t *testing.T) {
			r, first := newDownloadRig(t, test.first, test.hedge, test.secondRun)
			r.isShared.Store(test.shared)
			if test.lead == 0 {
				first.hold(test.silence, test.silence)
			} else {
				time.AfterFunc(test.lead, func() { first.hold(test.silence, test.silence) })
			}
			_, err := r.client.Call(t.Context(), "report")
			testkit.Must(t, err)
			got := r.latest.Load().received.Load()
			if test.canceled && got > reportSize/4 || !test.canceled && got < reportSize {
				t.Errorf("the hedge has received %d of %d bytes", got, reportSize)
			}
		})
	}
}

// The hedge's response begins before or with the recovery of the first. If they begin together, only the rate before the
// silence can tell a shared network from separate ones.
func TestHedgesDownloadMayBeginWithTheRecovery(t *testing.T) {
	const rate = 250_000
	for secondRun := time.Duration(0); secondRun <= 1500*time.Millisecond; secondRun += 250 * time.Millisecond {
		for name, shared := range map[string]bool{"shared": true, "separate": false} {
			inBubble(t, name+"/"+secondRun.String(), func(t *testing.T) {
				r, first := newDownloadRig(t, rate, rate, secondRun)
				r.isShared.Store(shared)
				time.AfterFunc(lead, func() { first.hold(backoff, backoff) })
				_, err := r.client.Call(t.Context(), "report")
				testkit.Must(t, err)
				if got := r.latest.Load().received.Load(); shared != (got <= reportSize/3) {
					t.Errorf("the hedge has received %d of %d bytes", got, reportSize)
				}
			})
		}
	}
}

// The first path recovers at half of its rate, which looks like sharing. But the hedge has been alone, and no faster.
func TestHedgeThatWasAloneOutweighsTheRateBeforeTheSilence(t *testing.T) {
	inBubble(t, "separate paths", func(t *testing.T) {
		r, first := newDownloadRig(t, 500_000, 250_000, 0)
		time.AfterFunc(lead, func() {
			first.hold(backoff, backoff)
			first.ownBytesPerSecond.Store(250_000)
		})
		_, err := r.client.Call(t.Context(), "report")
		testkit.Must(t, err)
		if got := r.latest.Load().received.Load(); got < reportSize/2 {
			t.Errorf("the hedge has received only %d of %d bytes", got, reportSize)
		}
	})
}

// The first path recovers at a lower rate just as the hedge's response begins, on a path of its own. Only the hedge is in time.
func TestHedgeThatBeginsWithTheRecoveryMeetsTheDeadline(t *testing.T) {
	for name, test := range map[string]struct {
		recovered, hedge, hedgeLater int64
		timeout                      time.Duration
	}{
		"steady rates":        {100_000, 170_000, 170_000, 34 * time.Second},
		"the hedge speeds up": {125_000, 125_000, 250_000, 30 * time.Second},
	} {
		inBubble(t, name, func(t *testing.T) {
			r, first := newDownloadRig(t, 250_000, test.hedge, 900*time.Millisecond)
			time.AfterFunc(lead, func() {
				first.hold(backoff, backoff)
				first.ownBytesPerSecond.Store(test.recovered)
			})
			time.AfterFunc(lead+backoff+1500*time.Millisecond, func() { r.bytesPerSecond.Store(test.hedgeLater) })
			_, err := r.client.With(mpreg.Timeout(test.timeout)).Call(t.Context(), "report")
			testkit.Must(t, err)
		})
	}
}

// On this link, one copy arrives after about 24 s, and two after about 36 s.
func TestDownloadOnASharedLinkMeetsItsDeadline(t *testing.T) {
	for name, test := range map[string]struct{ timeout, secondFault time.Duration }{
		"only one copy fits":             {timeout: 30 * time.Second},
		"both fit, and the first stalls": {timeout: 40 * time.Second, secondFault: 20 * time.Second},
	} {
		inBubble(t, name, func(t *testing.T) {
			r, first := newDownloadRig(t, 250_000, 250_000, 0)
			r.isShared.Store(true)
			first.hold(backoff, backoff)
			if test.secondFault > 0 {
				time.AfterFunc(test.secondFault, func() { first.hold(30*time.Second, 30*time.Second) })
			}
			_, err := r.client.With(mpreg.Timeout(test.timeout)).Call(t.Context(), "report")
			testkit.Must(t, err)
		})
	}
}

// TestHedgesDownloadOutlastsAShortStall has a stall that must not pass for a shared bottleneck.
func TestHedgesDownloadOutlastsAShortStall(t *testing.T) {
	for at := backoff; at < backoff+3*time.Second; at += 250 * time.Millisecond {
		inBubble(t, at.String(), func(t *testing.T) {
			r, first := newDownloadRig(t, 200_000, 250_000, 0)
			first.hold(backoff, backoff)
			time.AfterFunc(at, func() { r.hold(400*time.Millisecond, 0) })
			_, err := r.client.Call(t.Context(), "report")
			testkit.Must(t, err)
			if got := r.latest.Load().received.Load(); got < reportSize {
				t.Errorf("the hedge has received %d of %d bytes", got, reportSize)
			}
		})
	}
}

// TestHedgesDownloadOutlastsABurst has a hedge's connection that releases buffered bytes at once, as TCP does after a loss.
func TestHedgesDownloadOutlastsABurst(t *testing.T) {
	inBubble(t, "separate paths", func(t *testing.T) {
		r, first := newDownloadRig(t, 125_000, 250_000, 0)
		first.hold(backoff, backoff)
		time.AfterFunc(backoff-time.Second, func() { r.bytesPerSecond.Store(330_000) })
		time.AfterFunc(backoff-400*time.Millisecond, func() { r.bytesPerSecond.Store(250_000) })
		_, err := r.client.With(mpreg.Timeout(25*time.Second)).Call(t.Context(), "report")
		testkit.Must(t, err)
	})
}

// TestHedgesDownloadContinuesBesideABacklog has a first attempt that shares its connection with calls that have no hedge.
func TestHedgesDownloadContinuesBesideABacklog(t *testing.T) {
	inBubble(t, "shared", func(t *testing.T) {
		r, _ := newDownloadRig(t, 500_000, 500_000, 0)
		r.isShared.Store(true)
		client := r.cluster.Client(mpreg.WithDialer(r.dial), mpreg.Timeout(time.Minute))
		testkit.Must(t, client.Ready(t.Context()))
		r.hold(backoff, backoff)
		var callers sync.WaitGroup
		defer callers.Wait()
		for range 3 {
			callers.Go(func() {
				if _, err := client.Call(t.Context(), "report"); err != nil {
					t.Error(err)
				}
			})
		}
		_, err := client.With(mpreg.Idempotent(), mpreg.Timeout(25*time.Second)).Call(t.Context(), "report")
		testkit.Must(t, err)
	})
}

// TestDownloadDoesNotEndAnotherHedge has a small call that only its hedge can finish in time.
func TestDownloadDoesNotEndAnotherHedge(t *testing.T) {
	inBubble(t, "slow link", func(t *testing.T) {
		r, first := newDownloadRig(t, 250_000, 250_000, 0)
		r.isShared.Store(true)
		first.hold(8500*time.Millisecond, 8500*time.Millisecond)
		large := testkit.Later(func() (mpreg.Value, error) { return r.client.Call(t.Context(), "report") })
		_, err := r.client.With(mpreg.Timeout(15*time.Second)).Call(t.Context(), "f")
		testkit.Must(t, err)
		testkit.Must(t, (<-large).Err)
	})
}

// TestAttemptsCarryDifferentResponses has two connections of equal speed, which together should transfer little twice.
func TestAttemptsCarryDifferentResponses(t *testing.T) {
	const calls, size = 100, 30_000
	inBubble(t, "slow link", func(t *testing.T) {
		r := newRecoveryRig(t, func(context.Context) error { return nil })
		r.cluster.Node(0).Server().MustRegister("report", func() string { return strings.Repeat("x", size) })
		r.bytesPerSecond.Store(250_000)
		first := r.latest.Load()
		first.hold(5500*time.Millisecond, 0)
		var callers sync.WaitGroup
		for range calls {
			callers.Go(func() {
				if _, err := r.client.Call(t.Context(), "report"); err != nil {
					t.Error(err)
				}
			})
			testkit.Delay(time.Millisecond)
		}
		callers.Wait()
		if got := first.received.Load() + r.latest.Load().received.Load(); got > calls*size*3/2 {
			t.Errorf("received %d bytes for results of %d", got, calls*size)
		}
	})
}
