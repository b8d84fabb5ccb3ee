package link_test

import (
	"runtime"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/mpreg/mpreg/internal/link"
	"github.com/mpreg/mpreg/internal/testkit"
)

// serveInline serves l with tasks that call work and then echo their message.
func serveInline(t *testing.T, l *link.Link, work func(message string)) {
	var tasks sync.WaitGroup
	t.Cleanup(tasks.Wait)
	serve(t, l, handler(func(kind link.Kind, data []byte) {
		tasks.Add(1)
		l.RunInline(task(func() {
			defer tasks.Done()
			l.Watch()
			work(string(data))
			_ = l.TrySend(kind, data)
		}))
	}))
}

func TestWatchdogRunsOnlyOnBusyLinks(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		server, client := newHost(t, link.Config{}, true).link(t, link.Config{})
		serveInline(t, server, func(string) {})
		box := newInbox()
		serve(t, client, box)
		for _, phase := range []struct {
			pause time.Duration
			runs  bool
		}{{5 * time.Millisecond, false}, {300 * time.Microsecond, true}, {1100 * time.Microsecond, false}, {900 * time.Microsecond, true}} {
			for range 20 {
				testkit.Pass(phase.pause)
				check(t, client.Send(t.Context(), link.Text, []byte("call"), nil))
				box.next(t)
				synctest.Wait()
				if got := server.WatchdogRuns(); got != phase.runs {
					t.Fatalf("with a call every %v, the watchdog runs between calls: %t, want %t", phase.pause, got, phase.runs)
				}
			}
		}
		testkit.Pass(2 * time.Millisecond)
		synctest.Wait()
		if server.WatchdogRuns() {
			t.Error("the watchdog runs on an idle link")
		}
	})
}

// TestSpinningTaskLosesTheReadLoop uses one processor, so the watchdog runs only once the task has been preempted.
func TestSpinningTaskLosesTheReadLoop(t *testing.T) {
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(1))
	server, client := newHost(t, link.Config{}, false).link(t, link.Config{})
	var spinning atomic.Bool
	defer spinning.Store(false)
	serveInline(t, server, func(message string) {
		switch message {
		case "spin":
			for spinning.Load() { // never yields
			}
		case "stop":
			spinning.Store(false)
		}
	})
	box := newInbox()
	serve(t, client, box)
	for _, pause := range []time.Duration{0, 500 * time.Microsecond, 1500 * time.Microsecond, 20 * time.Millisecond} {
		for range 20 {
			check(t, client.Send(t.Context(), link.Text, []byte("call"), nil))
			box.next(t)
		}
		testkit.Delay(pause)
		spinning.Store(true)
		check(t, client.Send(t.Context(), link.Text, []byte("spin"), nil))
		check(t, client.Send(t.Context(), link.Text, []byte("stop"), nil))
		box.next(t)
		box.next(t)
	}
}
