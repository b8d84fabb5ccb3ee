package session

import (
	"errors"
	"testing"

	"github.com/mpreg/mpreg/internal/flow"
)

func TestSendWindowClose(t *testing.T) {
	w := newSendWindow(flow.NewCredit(flow.Amount{}))
	if err := w.lock(t.Context()); err != nil {
		t.Fatalf("before close: %v", err)
	}
	w.unlock()
	w.close()
	for range 2 {
		if err := w.lock(t.Context()); !errors.Is(err, errResponded) {
			t.Errorf("after close: got %v, want %v", err, errResponded)
		}
	}
}
