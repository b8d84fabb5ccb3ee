package link_test

import (
	"context"
	"errors"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/gorilla/websocket"

	"github.com/mpreg/mpreg/internal/link"
)

// congested returns a link whose write is blocked, and a function that lets the peer read all that follows.
func congested(t *testing.T, cfg link.Config) (l *link.Link, rest func() []string) {
	t.Helper()
	cfg.WriteTimeout, cfg.PingInterval = time.Hour, -1
	l, peer := newHost(t, cfg, true).peer(t, false)
	serve(t, l, newInbox())
	if err := l.TrySend(link.Text, nil); err != nil {
		t.Fatal(err)
	}
	synctest.Wait()
	return l, func() (messages []string) {
		l.BeginClose(link.StatusNormal, "")
		for {
			_, data, err := peer.ReadMessage()
			if websocket.IsCloseError(err, link.StatusNormal) {
				return messages[1:]
			} else if err != nil {
				t.Fatal(err)
			}
			messages = append(messages, string(data[:min(len(data), 8)]))
		}
	}
}

func sendText(ctx context.Context, l *link.Link, text string, size int, o link.SendOptions) <-chan error {
	done := make(chan error, 1)
	o.Kind = link.Text
	go func() { done <- l.SendParts(ctx, [][]byte{[]byte(text), make([]byte, size)}, o, nil) }()
	synctest.Wait()
	return done
}

type expirer chan link.Call

func (e expirer) Expired(c link.Call, _ link.Kind) { e <- c }

// TestWithdraw withdraws a message in each place where it can wait, by its call and by its deadline.
func TestWithdraw(t *testing.T) {
	for name, tt := range map[string]struct {
		size, queueBytes int
		blocks           bool
	}{
		"small":             {0, 0, false},
		"medium":            {20_000, 0, false},
		"large":             {200_000, 0, true},
		"waiting for space": {20_000, 1000, true},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				l, rest := congested(t, link.Config{QueueBytes: tt.queueBytes})
				expired := make(expirer, 3)
				send := func(text string, id uint64, d time.Duration) <-chan error {
					o := link.SendOptions{Call: link.Call{ID: id}, Deadline: time.Now().Add(d), Expirer: expired}
					return sendText(t.Context(), l, text, tt.size, o)
				}
				canceled, late := send("canceled", 1, time.Second), send("too late", 2, time.Second)
				if l.Withdraw(link.Call{ID: 1, Response: true}) || !l.Withdraw(link.Call{ID: 1}) || l.Withdraw(link.Call{ID: 1}) {
					t.Error("only the first withdrawal of the right call should succeed")
				}
				if call := <-expired; call.ID != 2 {
					t.Errorf("call %d expired", call.ID)
				}
				for _, done := range []<-chan error{canceled, late} {
					if err := <-done; (err != nil) != tt.blocks {
						t.Errorf("SendParts: %v", err)
					}
				}
				sendText(t.Context(), l, "kept", 0, link.SendOptions{Call: link.Call{ID: 3}, Deadline: time.Now().Add(time.Minute), Expirer: expired})
				if got := rest(); !slices.Equal(got, []string{"kept"}) {
					t.Errorf("the peer got %q", got)
				}
				if <-time.After(time.Hour); len(expired) > 0 || l.Queued() != 0 {
					t.Errorf("%d more calls expired, %d bytes are queued", len(expired), l.Queued())
				}
			})
		})
	}
}

func TestWaitingSenderWithdrawsItsMessage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l, rest := congested(t, link.Config{})
		ctx, cancel := context.WithCancel(t.Context())
		withdrawn := sendText(ctx, l, "gone", 0, link.SendOptions{Wait: true})
		kept := sendText(t.Context(), l, "kept", 0, link.SendOptions{Wait: true})
		if len(withdrawn)+len(kept) > 0 {
			t.Fatal("a sender did not wait")
		}
		cancel()
		if err := <-withdrawn; !errors.Is(err, context.Canceled) {
			t.Errorf("SendParts: %v, want the context's cause", err)
		}
		if got := rest(); !slices.Equal(got, []string{"kept"}) || <-kept != nil {
			t.Errorf("the peer got %q", got)
		}
	})
}

// TestStreamQueuesLittle checks that a stream blocks long before the queue is full, and that it can end after Discard.
func TestStreamQueuesLittle(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l, rest := congested(t, link.Config{})
		ctx, cancel := context.WithCancel(t.Context())
		o := link.SendOptions{Stream: new(link.Stream)}
		done := sendText(ctx, l, "item", 1000, o)
		for len(done) > 0 {
			done = sendText(ctx, l, "item", 1000, o)
		}
		if n := l.Queued(); n > 40_000 {
			t.Errorf("%d bytes are queued", n)
		}
		cancel()
		<-done
		l.Discard(o.Stream)
		sendText(t.Context(), l, "last", 0, o)
		if got := rest(); !slices.Equal(got, []string{"last"}) {
			t.Errorf("after Discard the peer got %q, want the stream's last message", got)
		}
	})
}

// TestSmallMessageFitsAFullQueue checks that bulk transfers cannot keep small messages out of the queue.
func TestSmallMessageFitsAFullQueue(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l, rest := congested(t, link.Config{QueueBytes: (64 + 2*10_064) * 8 / 7})
		for id := range uint64(2) {
			sendText(t.Context(), l, "transfer", 10_000-8, link.SendOptions{Call: link.Call{ID: id + 1}})
		}
		if done := sendText(t.Context(), l, "small", 0, link.SendOptions{Call: link.Call{ID: 9}}); len(done) == 0 {
			t.Error("the small message waits for space")
		}
		if got := rest(); !slices.Equal(got, []string{"small", "transfer", "transfer"}) {
			t.Errorf("the peer got %q", got)
		}
	})
}

// TestShortMessageFitsBesideAHugeOne has a message that exceeds the queue's limit by itself.
func TestShortMessageFitsBesideAHugeOne(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l, rest := congested(t, link.Config{QueueBytes: 100_000})
		for _, size := range []int{1 << 20, 70_000, 1 << 20} {
			sendText(t.Context(), l, "transfer", size-8, link.SendOptions{})
		}
		if got, want := l.Queued(), 1<<20+70_000+3*64; got != want {
			t.Errorf("%d bytes are queued, want %d", got, want)
		}
		rest()
	})
}
