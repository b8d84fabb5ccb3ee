package resultstore

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/mpreg/mpreg/codec"
	"github.com/mpreg/mpreg/internal/rpcerr"
	"github.com/mpreg/mpreg/internal/testkit"
	"github.com/mpreg/mpreg/internal/wire"
)

// readRemote reads a remote result of 10 bytes and reports whether it had to be fetched.
func readRemote(t *testing.T, s *Store, id byte) (fetched bool) {
	t.Helper()
	v, found, release, err := s.ReadRemote(t.Context(), wire.Token{id}, nil, func() (codec.Value, bool, int64, error) {
		fetched = true
		return text(10), true, 10, s.admission.ReserveBytes(10)
	})
	if err != nil || !found || v.String() != text(10).String() {
		t.Errorf("ReadRemote = %v, %t, %v", v, found, err)
		return fetched
	}
	release()
	return fetched
}

func TestCacheEviction(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := openStore(t, 20) // two entries
		check := func(reads, want string) {
			t.Helper()
			var got []byte
			for _, id := range []byte(reads) {
				if readRemote(t, s, id) {
					got = append(got, id)
				}
			}
			if string(got) != want {
				t.Errorf("reading %q fetched %q, want %q", reads, got, want)
			}
		}
		check("abacab", "abcb")
		s.Release(wire.Token{'a'})
		check("ab", "a")
		testkit.Pass(LeaseTTL + 1)
		check("ab", "ab")
		s.Hold(text(10), LeaseTTL, "") // takes the memory of the older entry
		check("ba", "a")
	})
}

func TestWaitersRetryCanceledFetchOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := openStore(t, 20)
		ctx, cancel := context.WithCancel(t.Context())
		var wg sync.WaitGroup
		wg.Go(func() {
			_, _, _, err := s.ReadRemote(ctx, wire.Token{'a'}, nil, func() (codec.Value, bool, int64, error) {
				<-ctx.Done()
				return codec.Value{}, false, 0, ctx.Err()
			})
			if !errors.Is(err, context.Canceled) {
				t.Errorf("ReadRemote = %v, want context.Canceled", err)
			}
		})
		synctest.Wait()
		var fetches atomic.Int64
		for range 3 {
			wg.Go(func() {
				if readRemote(t, s, 'a') {
					fetches.Add(1)
				}
			})
		}
		synctest.Wait()
		before := fetches.Load()
		cancel()
		wg.Wait()
		if after := fetches.Load(); before != 0 || after != 1 {
			t.Errorf("%d fetches before the cancellation and %d after, want 0 and 1", before, after)
		}
	})
}

// Another node may report the timeout of a fetch before the context of its caller is done.
func TestWaiterDoesNotInheritTimeout(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := openStore(t, 20)
		var wg sync.WaitGroup
		defer wg.Wait()
		wg.Go(func() {
			_, _, _, _ = s.ReadRemote(t.Context(), wire.Token{'a'}, nil, func() (codec.Value, bool, int64, error) {
				testkit.Pass(time.Second)
				return codec.Value{}, false, 0, rpcerr.New(rpcerr.DeadlineExceeded, rpcerr.ExecutedNo, "too late")
			})
		})
		synctest.Wait()
		if !readRemote(t, s, 'a') {
			t.Error("the second reader did not fetch the result itself")
		}
	})
}

func TestCacheKeepsExpiringEntries(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := openStore(t, 20)
		readRemote(t, s, 'a')
		testkit.Pass(LeaseTTL / 2)
		readRemote(t, s, 'b')
		testkit.Pass(LeaseTTL)
		synctest.Wait()
		if n := len(s.cache.entries); n != 0 {
			t.Errorf("%d entries remain, want none: the timer must be set again after the first expiry", n)
		}
	})
}
