package link_test

import (
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/mpreg/mpreg/internal/link"
	"github.com/mpreg/mpreg/internal/testkit"
)

// TestDialerComesBackToAHealthyServer checks that a healthy or stable link resets the
// backoff, even after a long outage, so that servers replaced behind one URL are redialed
// promptly.
func TestDialerComesBackToAHealthyServer(t *testing.T) {
	for name, use := range map[string]func(*link.Link){
		"healthy": func(l *link.Link) { l.MarkHealthy() },
		"idle":    func(*link.Link) { testkit.Pass(time.Second) },
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				n := newNetwork(t, "ws://a")
				n.set(n.down, "ws://a", true)
				d := n.dialer("ws://a")
				time.AfterFunc(time.Minute, func() { n.set(n.down, "ws://a", false) })
				if err := d.Ready(t.Context()); err != nil {
					t.Fatal(err)
				}
				for range 30 {
					l, err := d.Link(t.Context())
					if err != nil {
						t.Fatal(err)
					}
					use(l)
					lost := time.Now()
					l.Abort(nil)
					if _, err := d.Next(t.Context(), l); err != nil {
						t.Fatal(err)
					}
					if waited := time.Since(lost); waited > 250*time.Millisecond {
						t.Errorf("the next link came %v after the loss, want the first delay, of at most 250ms", waited)
					}
				}
			})
		})
	}
}

// TestDialerSurvivesShortOutage: a server that returns within OutageGrace is found within
// graceDelay.
func TestDialerSurvivesShortOutage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newNetwork(t, "ws://a")
		d := n.dialer("ws://a")
		l, err := d.Link(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		if lost := d.LostAt(); !lost.IsZero() {
			t.Errorf("lost at %v", lost)
		}
		for range 30 {
			l.MarkHealthy()
			n.set(n.down, "ws://a", true)
			l.Abort(nil)
			synctest.Wait()
			if lost := d.LostAt(); !lost.Equal(time.Now()) {
				t.Errorf("lost at %v, want now, %v", lost, time.Now())
			}
			testkit.Pass(link.OutageGrace - time.Second)
			n.set(n.down, "ws://a", false)
			up := time.Now()
			if l, err = d.Next(t.Context(), l); err != nil {
				t.Fatal(err)
			}
			if waited := time.Since(up); waited > 500*time.Millisecond {
				t.Errorf("the next link came %v after the server, want 500ms at most", waited)
			}
		}
	})
}

// TestDialerTriesTwice: a hedged dial may succeed while the first one hangs.
func TestDialerTriesTwice(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newNetwork(t, "ws://a", "ws://b")
		n.set(n.hang, "ws://a", true)
		n.set(n.down, "ws://b", true)
		d := n.dialer("ws://a", "ws://b")
		time.AfterFunc(time.Second, func() { n.set(n.hang, "ws://a", false) })
		if _, err := d.Link(t.Context()); err != nil {
			t.Error(err)
		}
		want := []string{"ws://a at 0s", "ws://b at 250ms", "ws://a at 3.25s"}
		redials := slices.DeleteFunc(n.dials[2:], func(dial string) bool { return strings.HasPrefix(dial, "ws://b") })
		if diff := cmp.Diff(want, slices.Concat(n.dials[:2], redials)); diff != "" {
			t.Error(diff)
		}
		if err := d.Close(); err != nil {
			t.Error(err)
		}
	})
}
