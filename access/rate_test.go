package access

import (
	"math"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"golang.org/x/time/rate"

	"github.com/mpreg/mpreg/internal/testkit"
)

// TestLimiter compares each decision with that of the standard token bucket.
func TestLimiter(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		random := rand.New(rand.NewPCG(1, 2))
		for _, perSecond := range []float64{0.001, 0.5, 10, 1000, 250_000} {
			for _, burst := range []int{1, 2, 50} {
				ours := newLimiter(perSecond, burst)
				theirs := rate.NewLimiter(rate.Limit(perSecond), burst)
				tenth := time.Duration(float64(time.Second) / perSecond / 10) // of a token
				testkit.Pass(30 * 24 * time.Hour)
				for i := range 500 {
					testkit.Pass(tenth * time.Duration(random.IntN(15)))
					if got, want := ours.allow(), theirs.Allow(); got != want {
						t.Fatalf("rate %v, burst %d: call %d allowed = %t, want %t", perSecond, burst, i, got, want)
					}
				}
			}
		}
	})
}

func TestLimiterWithInfiniteRate(t *testing.T) {
	l := newLimiter(math.Inf(1), 1)
	for i := range 100 {
		if !l.allow() {
			t.Fatalf("call %d was refused", i)
		}
	}
}

func TestLimiterIsExactUnderContention(t *testing.T) {
	synctest.Test(t, func(t *testing.T) { // time stands still
		const burst = 10_000
		l := newLimiter(1, burst)
		var allowed atomic.Int64
		var callers sync.WaitGroup
		for range 16 {
			callers.Go(func() {
				for l.allow() {
					allowed.Add(1)
				}
			})
		}
		callers.Wait()
		if got := allowed.Load(); got != burst {
			t.Errorf("allowed %d calls, want %d", got, burst)
		}
	})
}

func TestReservations(t *testing.T) {
	count := func(try func() bool) (n int) {
		for try() {
			n++
		}
		return n
	}
	l := newLimiter(1e-9, 100)
	if reserved, allowed := count(l.reserve), count(l.allow); reserved != 10 || allowed != 90 {
		t.Fatalf("%d reservations and %d calls fit into a burst of 100, want 10 and 90", reserved, allowed)
	}
	for i := range 10 {
		l.Settle(i < 3)
	}
	if reserved, allowed := count(l.reserve), count(l.allow); reserved != 0 || allowed != 7 {
		t.Errorf("after 3 of 10 reservations were used, %d reservations and %d calls fit, want 0 and 7", reserved, allowed)
	}
}
