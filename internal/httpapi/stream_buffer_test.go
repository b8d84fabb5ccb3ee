package httpapi

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"

	"github.com/mpreg/mpreg/internal/rpcerr"
)

func TestStreamBufferIsChargedUntilWritten(t *testing.T) {
	h := newTestHandler()
	h.node.Config.MaxInFlightBytes = 4 * maxBufferedBytes
	// The spare memory is a quarter of the limit.
	spare := func(size int64) bool {
		ok := h.admission.TryAddOptional(nil, size)
		if ok {
			h.admission.AddBytes(nil, -size)
		}
		return ok
	}
	expectCharge := func(when string, want int64) {
		t.Helper()
		if left := maxBufferedBytes - want; !spare(left) || spare(left+1) {
			t.Errorf("%s: the charge is not %d bytes", when, want)
		}
	}
	b := newStreamBuffer(h.admission, nil)
	add := func(size int) {
		t.Helper()
		if err := b.add(t.Context(), "", make([]byte, size-1), "\n"); err != nil {
			t.Fatal(err)
		}
	}
	add(2 * chargeStep)
	expectCharge("pending", 2*chargeStep)
	_ = b.flush(func([]byte) error {
		add(chargeStep)
		expectCharge("being written", 3*chargeStep)
		return nil
	})
	expectCharge("written", chargeStep)
	b.discard()
	expectCharge("discarded", 0)
}

func TestFullStreamBufferReleasesItsProducer(t *testing.T) {
	for _, end := range []string{"cancel", "discard"} {
		synctest.Test(t, func(t *testing.T) {
			ctx, cancel := context.WithCancel(t.Context())
			defer cancel()
			b := newStreamBuffer(newTestHandler().admission, nil)
			failure := make(chan error)
			go func() {
				var err error
				for err == nil {
					err = b.add(ctx, "", make([]byte, 1000), "\n")
				}
				failure <- err
			}()
			synctest.Wait()
			if end == "cancel" {
				cancel()
			} else {
				b.discard()
			}
			if err := <-failure; !errors.Is(err, rpcerr.Canceled) {
				t.Errorf("%s: got %v, want a cancellation", end, err)
			}
		})
	}
}
