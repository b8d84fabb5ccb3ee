package clustertest_test

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/internal/testkit"
	"github.com/mpreg/mpreg/internal/testkit/nodetest"
)

func TestUnregisterAndWait(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newEmbeddedCluster(t, 1, registerWhere()).Node(0).Server()
		var ended atomic.Int64
		work := func(d time.Duration) {
			testkit.Pass(d)
			ended.Add(1)
		}
		s.MustRegister("work", mpreg.Func(work, mpreg.MaxConcurrent(1)), "shard=1")
		s.MustRegister("work", work, "shard=2")
		var calls sync.WaitGroup
		defer calls.Wait()
		start := func(shard string, d time.Duration) {
			calls.Go(func() {
				if _, err := s.Client().With(mpreg.At(shard)).Call(t.Context(), "work", d); err != nil {
					t.Error(err)
				}
			})
			synctest.Wait()
		}
		start("shard=1", time.Minute)
		start("shard=1", time.Minute) // queued
		start("shard=2", time.Hour)
		testkit.Must(t, s.Replace("work", work, "shard=1"))
		start("shard=1", time.Second)

		brief, cancel := context.WithTimeout(t.Context(), time.Millisecond)
		defer cancel()
		if err := s.UnregisterAndWait(brief, "work", "shard=1"); !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("with too little time: %v", err)
		}
		if err := s.UnregisterAndWait(t.Context(), "work", "shard=1"); err != nil || ended.Load() != 3 {
			t.Errorf("got %v after %d calls had ended, want the 3 of that shard", err, ended.Load())
		}
		if err := s.UnregisterAndWait(t.Context(), "work"); err != nil || ended.Load() != 4 {
			t.Errorf("got %v after %d calls had ended, want all 4", err, ended.Load())
		}
	})
}

// TestNoCallStartsAfterUnregisterAndWait races with calls that have been routed, and have not started.
func TestNoCallStartsAfterUnregisterAndWait(t *testing.T) {
	testkit.Slow(t)
	s := nodetest.Serve(t, mpreg.Config{})
	ctx, stop := context.WithCancel(t.Context())
	var calls sync.WaitGroup
	defer calls.Wait()
	defer stop()
	for _, client := range []*mpreg.Client{s.Client(), s.Client(), nodetest.Connect(t, s.URL())} {
		calls.Go(func() {
			for ctx.Err() == nil {
				if _, err := client.With(mpreg.WaitForRoute()).Call(ctx, "write"); err != nil && ctx.Err() == nil {
					t.Error(err)
				}
			}
		})
	}
	for range 500 {
		var closed atomic.Bool
		used := make(chan struct{}, 1)
		s.MustRegister("write", func() {
			if closed.Load() {
				t.Error("a call ran after its function was unregistered")
			}
			select {
			case used <- struct{}{}:
			default:
			}
		})
		testkit.Within(t, "a call", used)
		testkit.Must(t, s.UnregisterAndWait(ctx, "write"))
		closed.Store(true)
	}
}

func TestUnregisterAndWaitReportsShardThatStays(t *testing.T) {
	s := nodetest.NewServer(t, mpreg.Config{})
	s.MustRegister("put", func() {}, "shard=1", "shard=2")
	if err := s.UnregisterAndWait(t.Context(), "put", "shard=1"); err == nil {
		t.Error("no error, although calls of the shard can still start")
	}
	testkit.Must(t, s.UnregisterAndWait(t.Context(), "put", "shard=2", "shard=1"))
}
