package dataflow

import (
	"context"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/mpreg/mpreg/internal/rpcerr"
	"github.com/mpreg/mpreg/internal/testkit"
	"github.com/mpreg/mpreg/internal/wire"
)

// twoConsumers is a graph in which b and c use a.
var twoConsumers = []wire.Command{command("a", "f"), command("b", "f", "a"), command("c", "f", "a")}

// miss has a consumer find that its input has expired.
func (f *fixture) miss(ctx context.Context, c *Consumer, input string) <-chan error {
	f.fetchError.Store(errExpired)
	return f.failFetch(ctx, c, input)
}

// failFetch has a consumer report that it could not fetch its input.
func (f *fixture) failFetch(ctx context.Context, c *Consumer, input string) <-chan error {
	splices := f.resolve(c.Record).Splices
	lost := rpcerr.New(rpcerr.Unavailable, rpcerr.ExecutedNo, "gone").WithDetail(rpcerr.DetailLostResult, input)
	recovered := make(chan error, 1)
	f.job.Waits.Enter()
	go func() {
		defer f.job.Waits.Leave()
		recovered <- c.Recover(ctx, splices, lost)
	}()
	synctest.Wait()
	return recovered
}

func (f *fixture) consumer(index int) *Consumer { return new(f.Consumer(f.Record(index))) }

// rerunsSlowly makes a recomputation take a second. It returns the commands that were started.
func (f *fixture) rerunsSlowly() *[]int {
	started := new([]int)
	f.rerun = func(ctx context.Context, r *Record) Outcome {
		*started = append(*started, r.Index)
		select {
		case <-time.After(time.Second):
			return Outcome{Record: r, Value: f.holder.Lease(byte(10 + len(*started))), Idempotent: true}
		case <-ctx.Done():
			return Outcome{Record: r, Err: rpcerr.FromContext(ctx, rpcerr.ExecutedMaybe)}
		}
	}
	return started
}

func TestConsumersShareRecomputation(t *testing.T) {
	withTable(t, twoConsumers, func(t *testing.T, f *fixture) {
		started := f.rerunsSlowly()
		f.finish(0, f.holder.Lease(1), true)
		first := f.miss(t.Context(), f.consumer(1), "a")
		second := f.miss(t.Context(), f.consumer(2), "a")
		for _, err := range []error{<-first, <-second} {
			if err != nil || len(*started) != 1 {
				t.Errorf("got %v after %d runs, want 1", err, len(*started))
			}
		}
	})
}

func TestConsumerDoesNotInheritTimeout(t *testing.T) {
	withTable(t, twoConsumers, func(t *testing.T, f *fixture) {
		started := f.rerunsSlowly()
		f.finish(0, f.holder.Lease(1), true)
		ctx, cancel := context.WithTimeout(t.Context(), time.Millisecond)
		defer cancel()
		impatient := f.miss(ctx, f.consumer(1), "a")
		patient := f.miss(t.Context(), f.consumer(2), "a")
		testkit.WantError(t, "call", <-impatient, rpcerr.DeadlineExceeded, rpcerr.ExecutedYes)
		if err := <-patient; err != nil || len(*started) != 2 {
			t.Errorf("got %v after %d runs, want the second consumer to take over", err, len(*started))
		}
	})
}

func TestOnlyIdempotentResultIsRecomputed(t *testing.T) {
	withTable(t, twoConsumers, func(t *testing.T, f *fixture) {
		f.finish(0, f.holder.Lease(1), false)
		testkit.WantError(t, "call", <-f.miss(t.Context(), f.consumer(1), "a"), rpcerr.Unavailable, rpcerr.ExecutedNo)
	})
}

func TestRecomputationsAreLimited(t *testing.T) {
	withTable(t, twoConsumers, func(t *testing.T, f *fixture) {
		f.rerunsSlowly()
		f.finish(0, f.holder.Lease(1), true)
		c := f.consumer(1)
		for i := range maxRecomputations + 1 {
			if err := <-f.miss(t.Context(), c, "a"); (err == nil) != (i < maxRecomputations) {
				t.Errorf("loss %d: got %v", i+1, err)
			}
		}
	})
}

func TestReleasedInputIsRecomputedFirst(t *testing.T) {
	withTable(t, []wire.Command{command("a", "f"), command("b", "f", "a"), command("c", "f", "b")}, func(t *testing.T, f *fixture) {
		started := f.rerunsSlowly()
		f.Elide(&Outcome{Record: f.Record(0), Idempotent: true})
		f.finish(1, f.holder.Lease(1), true)
		if err := <-f.miss(t.Context(), f.consumer(2), "b"); err != nil || !slices.Equal(*started, []int{0, 1}) {
			t.Errorf("got %v after the commands %v, want 0 and 1", err, *started)
		}
	})
}
