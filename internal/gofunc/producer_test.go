package gofunc_test

import (
	"context"
	"errors"
	"iter"
	"slices"
	"sync"
	"testing"
	"testing/synctest"

	"github.com/mpreg/mpreg/codec"
	"github.com/mpreg/mpreg/internal/gofunc"
	"github.com/mpreg/mpreg/internal/wire"
	"github.com/mpreg/mpreg/internal/wire/chunk"
)

// eachSource runs test with the producer of an iterator, and again with one that offers only Next.
func eachSource(t *testing.T, test func(t *testing.T, newSource func(seq any) wire.Source)) {
	for _, name := range []string{"Push", "Next"} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				test(t, func(seq any) wire.Source {
					p := gofunc.NewProducer(t.Context(), seq, codec.JSON{}, 0)
					t.Cleanup(p.Stop)
					if name == "Next" {
						return struct{ wire.Source }{p}
					}
					return p
				})
			})
		})
	}
}

func TestPushDeliversItemsBeforeTheOutcome(t *testing.T) {
	errDisk := errors.New("the disk failed")
	eachSource(t, func(t *testing.T, newSource func(any) wire.Source) {
		for _, end := range []error{nil, errDisk} {
			source := newSource(func(yield func(any, error) bool) {
				if yield(1234, nil) && yield([]byte("ab"), nil) && yield("c", nil) && end != nil {
					yield(nil, end)
				}
			})
			var got []string
			err := chunk.Push(t.Context(), source, func(v codec.Value) error {
				got = append(got, string(v.Bytes()))
				return nil
			})
			if want := []string{"1234", "\x42ab", "\x61c"}; !slices.Equal(got, want) || !errors.Is(err, end) {
				t.Errorf("got %q, %v; want %q, %v", got, err, want, end)
			}
		}
	})
}

func TestPushDoesNotWaitForABlockedIterator(t *testing.T) {
	errFull := errors.New("full")
	eachSource(t, func(t *testing.T, newSource func(any) wire.Source) {
		for _, want := range []error{errFull, context.Canceled} {
			ctx, cancel := context.WithCancel(t.Context())
			resume := make(chan struct{})
			source := newSource(func(yield func(int) bool) {
				yield(1)
				<-resume
				yield(2)
			})
			sent := 0
			err := chunk.Push(ctx, source, func(codec.Value) error {
				sent++
				if errors.Is(want, errFull) {
					return errFull
				}
				cancel()
				return nil
			})
			close(resume)
			synctest.Wait()
			cancel()
			if !errors.Is(err, want) || sent != 1 {
				t.Errorf("got %v after %d items, want %v after 1", err, sent, want)
			}
		}
	})
}

func TestPushWaitsForSend(t *testing.T) {
	eachSource(t, func(t *testing.T, newSource func(any) wire.Source) {
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		resume := make(chan struct{})
		result := make(chan error, 1)
		source := newSource(slices.Values([]int{1, 2}))
		go func() {
			result <- chunk.Push(ctx, source, func(codec.Value) error {
				cancel()
				<-resume
				return ctx.Err()
			})
		}()
		synctest.Wait()
		if len(result) > 0 {
			t.Error("Push returned while send was running")
		}
		close(resume)
		if err := <-result; !errors.Is(err, context.Canceled) {
			t.Errorf("got %v, want a cancellation", err)
		}
	})
}

// The caller reports the iterator's failure in preference to that of the call, so it must not be a consequence.
func TestRejectedItemIsNoFailureOfTheIterator(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		errFull := errors.New("full")
		p := gofunc.NewProducer(t.Context(), func(yield func(int, error) bool) {
			if !yield(1, nil) {
				yield(0, errors.New("stopped"))
			}
		}, codec.JSON{}, 0)
		err := p.Push(t.Context(), func(codec.Value) error { return errFull })
		synctest.Wait()
		if !errors.Is(err, errFull) || p.Err() != nil {
			t.Errorf("Push returned %v and Err %v, want %v and nil", err, p.Err(), errFull)
		}
	})
}

func TestPushSerializesConcurrentYields(t *testing.T) {
	const goroutines, each = 4, 200
	eachSource(t, func(t *testing.T, newSource func(any) wire.Source) {
		source := newSource(iter.Seq[int](func(yield func(int) bool) {
			var running sync.WaitGroup
			for range goroutines {
				running.Go(func() {
					for range each {
						yield(1000)
					}
				})
			}
			running.Wait()
		}))
		sum := 0
		err := chunk.Push(t.Context(), source, func(v codec.Value) error {
			var n int
			err := v.Decode(&n)
			sum += n
			return err
		})
		if want := goroutines * each * 1000; err != nil || sum != want {
			t.Errorf("got %d, %v; want %d", sum, err, want)
		}
	})
}
