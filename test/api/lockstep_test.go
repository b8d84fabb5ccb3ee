package mpreg_test

import (
	"context"
	"errors"
	"iter"
	"strings"
	"testing"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/internal/testkit"
	"github.com/mpreg/mpreg/internal/testkit/nodetest"
)

// A dialog is a bidirectional stream whose caller waits for the response to each item. On a real socket, its function
// soon reads the connection itself.
type dialog struct {
	t      *testing.T
	client *mpreg.Client
	cancel context.CancelFunc
	say    chan string
	next   func() (string, error, bool)
	ended  chan error // how the function's input ended
}

func startDialog(t *testing.T) *dialog {
	d := &dialog{t: t, say: make(chan string, 1), ended: make(chan error, 1)}
	listener, url := testkit.Listen(t)
	s := nodetest.Serve(t, mpreg.Config{}, mpreg.WithListener(listener))
	s.MustRegister("twice", func(n int) int { return 2 * n })
	s.MustRegister("repeat", func(in iter.Seq2[string, error]) iter.Seq2[string, error] {
		return func(yield func(string, error) bool) {
			var last error
			for text, err := range in {
				if last = err; !yield(text, err) {
					break
				}
			}
			d.ended <- last
		}
	})
	d.client = nodetest.Connect(t, url)
	ctx, cancel := context.WithCancel(t.Context())
	next, stop := iter.Pull2(mpreg.Stream[string](ctx, d.client, "repeat", func(yield func(string) bool) {
		for {
			select {
			case text, ok := <-d.say:
				if !ok || !yield(text) {
					return
				}
			case <-t.Context().Done():
				return
			}
		}
	}))
	t.Cleanup(stop)
	d.cancel, d.next = cancel, next
	d.exchange(50, "first")
	return d
}

func (d *dialog) exchange(times int, text string) {
	d.t.Helper()
	for range times {
		d.say <- text
		if got, err, _ := d.next(); got != text || err != nil {
			d.t.Fatalf("got %.20q, %v; want %.20q", got, err, text)
		}
	}
}

func TestDialogSharesItsConnection(t *testing.T) {
	d := startDialog(t)
	for n, size := range []int{1, 20_000, 40_000, 200_000, 1} {
		if got, err := mpreg.Call[int](t.Context(), d.client, "twice", n); got != 2*n || err != nil {
			t.Fatalf("got %d, %v", got, err)
		}
		d.exchange(20, "small")
		d.exchange(2, strings.Repeat("x", size))
		d.exchange(20, "small")
	}
	close(d.say)
	if _, err, more := d.next(); more || <-d.ended != nil {
		t.Errorf("the stream did not end cleanly: %v", err)
	}
}

func TestDialogIsInterrupted(t *testing.T) {
	t.Run("canceled", func(t *testing.T) {
		d := startDialog(t)
		d.cancel()
		if _, err, _ := d.next(); !errors.Is(err, context.Canceled) {
			t.Errorf("the caller got %v", err)
		}
		if <-d.ended == nil {
			t.Error("the function's input ended cleanly")
		}
		_, err := d.client.Call(t.Context(), "twice", 1)
		testkit.Must(t, err)
	})
	t.Run("disconnected", func(t *testing.T) {
		d := startDialog(t)
		testkit.Must(t, d.client.Close())
		if <-d.ended == nil {
			t.Error("the function's input ended cleanly")
		}
	})
}
