package route

import (
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/mpreg/mpreg/internal/rpcerr/verdict"
	"github.com/mpreg/mpreg/internal/testkit/allocs"
)

// TestBudgetBoundsRetries: in any order of calls and retries, there are at most a tenth
// as many retries as calls, and a hundred more.
func TestBudgetBoundsRetries(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		var b RetryBudget
		calls, retries := 0, 0
		saved := 100 * retryCost // the model: in tenths
		for range rapid.IntRange(0, 200).Draw(t, "rounds") {
			for range rapid.IntRange(0, 50).Draw(t, "calls") {
				b.Deposit()
				calls++
				saved = min(saved+1, 100*retryCost)
			}
			for range rapid.IntRange(0, 20).Draw(t, "retries") {
				want := saved >= retryCost
				if got := b.Withdraw(); got != want {
					t.Fatalf("after %d calls and %d retries: got %v", calls, retries, got)
				}
				if want {
					saved -= retryCost
					retries++
				}
			}
		}
		if 10*retries > calls+1000 {
			t.Fatalf("%d retries of %d calls", retries, calls)
		}
	})
}

// TestBudgetOfMany: goroutines that use a budget at once take each retry only once.
func TestBudgetOfMany(t *testing.T) {
	var b RetryBudget
	var got atomic.Int64
	var all sync.WaitGroup
	for range 8 {
		all.Go(func() {
			for range 100 {
				if b.Withdraw() {
					got.Add(1)
				}
			}
		})
	}
	all.Wait()
	if got.Load() != 100 {
		t.Errorf("a full budget gave %d retries", got.Load())
	}
	for range 8 {
		all.Go(func() {
			for range 200 {
				b.Deposit()
			}
		})
	}
	all.Wait()
	if remaining := b.spent.Load(); remaining != 0 {
		t.Errorf("after 1600 calls it lacks %d tenths", remaining)
	}
}

// TestLatencies: durations are kept only of functions for which P95 was called, and
// only of a bounded number.
func TestLatencies(t *testing.T) {
	var d Latencies
	d.Record("f", time.Second)
	if got := d.P95("f"); got != 0 {
		t.Errorf("got %v, want 0", got)
	}
	for range minSamples {
		d.Record("f", time.Millisecond)
		d.Record("g", time.Second)
	}
	if got := d.P95("f"); got < time.Millisecond || got > 1250*time.Microsecond {
		t.Errorf("got %v", got)
	}
	if got := d.P95("g"); got != 0 {
		t.Errorf("g was not asked for before, and got %v", got)
	}
	for i := range 2 * maxTrackedFunctions {
		d.P95(string(rune('a' + i)))
	}
	if n := len(d.tracked()); n != maxTrackedFunctions {
		t.Errorf("%d functions are kept", n)
	}
	if n := allocs.PerRun(t, 100, func() { d.Record("f", time.Millisecond); d.P95("f") }); n != 0 {
		t.Errorf("%v allocations", n)
	}
}

// TestBuckets: each duration is in a bucket that ends above it by at most a quarter,
// and the bucket before ends below the duration.
func TestBuckets(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		d := time.Duration(rapid.Int64Range(4*bucketUnit, int64(30*time.Minute)).Draw(t, "duration"))
		i := bucket(d)
		if end := bucketEnd(i); end <= d || float64(end) > 1.25*float64(d)+bucketUnit {
			t.Fatalf("%v is in bucket %d, which ends at %v", d, i, end)
		}
		if i > 0 && bucketEnd(i-1) > d {
			t.Fatalf("%v is in bucket %d, and the one before ends at %v", d, i, bucketEnd(i-1))
		}
	})
	for _, d := range []time.Duration{-1, 0, 1} {
		if bucket(d) != 0 {
			t.Errorf("%d ns is in bucket %d", d, bucket(d))
		}
	}
	if i := bucket(1 << 62); i != 127 {
		t.Errorf("the longest is in bucket %d", i)
	}
}

// TestP95: for any durations, the estimate is not below the duration that 95 % of them
// take, and at most a quarter above it.
func TestP95(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		list := rapid.SliceOfN(rapid.Int64Range(4*bucketUnit, int64(time.Minute)), minSamples, decayAfter-1).Draw(t, "durations")
		var q histogram
		for i, d := range list {
			if got := q.p95(); (got == 0) != (i < minSamples) {
				t.Fatalf("%v after %d durations", got, i)
			}
			q.add(time.Duration(d))
		}
		slices.Sort(list)
		want := list[len(list)-1-len(list)/20]
		if got := int64(q.p95()); got < want || float64(got) > 1.25*float64(want)+bucketUnit {
			t.Fatalf("got %v, want %v", time.Duration(got), time.Duration(want))
		}
	})
}

// TestHistogramDecays: durations of some hundred calls ago do not count any more.
func TestHistogramDecays(t *testing.T) {
	var q histogram
	for range 10_000 {
		q.add(time.Second)
	}
	for range 4 * decayAfter {
		q.add(time.Millisecond)
	}
	if got := q.p95(); got < time.Millisecond || got > 1250*time.Microsecond {
		t.Errorf("got %v", got)
	}
	if n := q.total.Load(); n >= decayAfter {
		t.Errorf("%d durations count", n)
	}
}

// TestHistogramConcurrent: no duration is lost when goroutines add at once, and the total is
// right.
func TestHistogramConcurrent(t *testing.T) {
	var q histogram
	var all sync.WaitGroup
	for range 4 {
		all.Go(func() {
			for i := range 5000 {
				q.add(time.Duration(i) * time.Microsecond)
				q.p95()
			}
		})
	}
	all.Wait()
	sum := int64(0)
	for i := range q.buckets {
		sum += int64(q.buckets[i].Load())
	}
	if total := q.total.Load(); total != sum || total <= 0 {
		t.Errorf("a total of %d, and %d durations in buckets", total, sum)
	}
}

func TestRetriesAfterOverload(t *testing.T) {
	var b Budgets
	retry := func(fits bool, then verdict.Verdict) bool {
		var r Retries
		r.Add(verdict.Overloaded)
		defer r.Add(then)
		return r.Allow(&b, "f", Prospect{Fits: fits})
	}
	for retry(false, verdict.Overloaded) {
	}
	for range 1000 {
		if !retry(true, verdict.Failed) {
			t.Fatal("a move to an idle target needs budget")
		}
	}
	rejected := 0
	for retry(true, verdict.Overloaded) {
		rejected++
	}
	if other, shared := b.overloadOf("g").Remaining(), b.Remaining(); rejected != 20 || other != 100 || shared != 100 {
		t.Errorf("%d moves were rejected; retries left: %d for g, %d for other failures", rejected, other, shared)
	}
}
