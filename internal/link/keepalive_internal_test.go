package link

import (
	"net/http"
	"net/http/httptest"
	"runtime"
	"strings"
	"testing"
	"time"

	"github.com/gorilla/websocket"
)

// TestKeepalive follows a keepalive through times in seconds: interval 15, timeout 10.
func TestKeepalive(t *testing.T) {
	tests := map[string][]step{
		"traffic":           {{now: 15, lastAlive: 14, want: wait, next: 14}, {now: 29, lastAlive: 29, want: wait, next: 15}},
		"ping is answered":  {{now: 15, want: ping, next: 10}, {now: 25, lastAlive: 16, wrote: 15, want: wait, next: 6}, {now: 31, lastAlive: 16, want: ping, next: 10}},
		"answer at once":    {{now: 15, want: ping, next: 10}, {now: 25, lastAlive: 15, wrote: 15, want: wait, next: 5}},
		"no answer":         {{now: 15, want: ping, next: 10}, {now: 25, wrote: 15, want: dead}},
		"ping was late":     {{now: 15, want: ping, next: 10}, {now: 25, wrote: 20, want: wait, next: 5}, {now: 30, want: dead}},
		"ping is stuck":     {{now: 15, want: ping, next: 10}, {now: 25, want: wait, next: 10}, {now: 35, wrote: 26, want: wait, next: 1}},
		"we stood still":    {{now: 15, want: ping, next: 10}, {now: 90, wrote: 15, want: ping, next: 10}, {now: 100, wrote: 90, want: dead}},
		"asleep, then life": {{now: 15, want: ping, next: 10}, {now: 90, wrote: 15, want: ping, next: 10}, {now: 100, wrote: 90, lastAlive: 91, want: wait, next: 6}},
	}
	for name, steps := range tests {
		t.Run(name, func(t *testing.T) { follow(t, 10*time.Second, steps) })
	}
	// Routers drop idle connections, however long the ping timeout is.
	t.Run("pings while the peer may be silent", func(t *testing.T) {
		follow(t, 40*time.Second, []step{
			{now: 15, want: ping, next: 15},
			{now: 30, wrote: 15, want: ping, next: 15},
			{now: 45, wrote: 30, want: ping, next: 10},
			{now: 55, wrote: 45, want: dead},
		})
	})
}

// step is a check of a keepalive, in seconds.
type step struct {
	now, lastAlive int
	wrote          int // when a ping was written, before the check; 0: no ping
	want           keepaliveAction
	next           int
}

func follow(t *testing.T, timeout time.Duration, steps []step) {
	t.Helper()
	k := keepalive{interval: 15 * time.Second, timeout: timeout}
	for i, s := range steps {
		if s.wrote > 0 {
			k.writing(time.Duration(s.wrote) * time.Second)
			k.written(time.Duration(s.wrote) * time.Second)
		}
		v, next := k.check(time.Duration(s.now)*time.Second, time.Duration(s.lastAlive)*time.Second)
		if v != s.want || next != time.Duration(s.next)*time.Second {
			t.Fatalf("step %d at %ds: got action %d, next in %v; want %d, %ds", i, s.now, v, next, s.want, s.next)
		}
	}
}

type ignore struct{}

func (ignore) Message(Kind, []byte)          {}
func (ignore) Oversized(Kind, []byte, int64) {}
func (ignore) Malformed([]byte, error)       {}

// TestStaleTick: the link begins to close while a tick of the keepalive waits for mu.
// That tick must not end the wait for the peer's close frame.
func TestStaleTick(t *testing.T) {
	links := make(chan *Link, 1)
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		l, err := Accept(w, r, Config{}, nil)
		if err != nil {
			t.Error(err)
			return
		}
		links <- l
		_ = l.Serve(ignore{})
	}))
	defer server.Close()
	ws, response, err := websocket.DefaultDialer.DialContext(t.Context(), "ws"+strings.TrimPrefix(server.URL, "http"), nil)
	if err != nil {
		t.Fatal(err)
	}
	_ = response.Body.Close()
	l := <-links
	l.BeginClose(StatusGoingAway, "")
	for sent := false; !sent; runtime.Gosched() {
		l.mu.Lock()
		sent = l.closeSent
		l.mu.Unlock()
	}
	l.tick()
	if err := l.Err(); err != nil {
		t.Errorf("the link has ended: %v", err)
	}
	_ = ws.Close()
	<-l.Done()
}
