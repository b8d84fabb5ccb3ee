package session

import (
	"errors"
	"io"
	"math"
	"testing"
	"testing/synctest"

	"github.com/mpreg/mpreg/internal/wire"
)

func TestSendWindowCredit(t *testing.T) {
	for name, tt := range map[string]struct {
		request       wire.Request
		size          int64
		items, bytes  uint64 // credited once
		before, after int    // items sent, of 10
	}{
		"unlimited":      {wire.Request{}, 100, 0, 0, 10, 10},
		"items":          {wire.Request{Window: 2}, 100, 1, 0, 2, 3},
		"bytes":          {wire.Request{WindowBytes: 100}, 30, 0, 50, 3, 5},
		"oversized item": {wire.Request{WindowBytes: 100}, 500, 0, 500, 1, 2},
		"overflow":       {wire.Request{WindowBytes: 100}, 50, math.MaxUint64, math.MaxUint64, 2, 4},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				w, sent := newSendWindow(&tt.request), 0
				go func() {
					for sent < 10 && w.acquire(t.Context(), tt.size) == nil {
						sent++
					}
				}()
				synctest.Wait()
				before := sent
				w.credit(tt.items, tt.bytes)
				synctest.Wait()
				if before != tt.before || sent != tt.after {
					t.Errorf("sent %d, then %d; want %d, then %d", before, sent, tt.before, tt.after)
				}
			})
		})
	}
}

func TestSendWindowClose(t *testing.T) {
	w := newSendWindow(new(wire.Request))
	write := func() error { return io.EOF }
	if err := w.send(t.Context(), write); !errors.Is(err, io.EOF) {
		t.Errorf("before close: got %v, want the error of write", err)
	}
	w.close()
	if err := w.send(t.Context(), write); !errors.Is(err, errResponded) {
		t.Errorf("after close: got %v, want %v", err, errResponded)
	}
}
