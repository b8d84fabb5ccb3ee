package mpreg_test

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/gorilla/websocket"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/internal/testkit"
	"github.com/mpreg/mpreg/internal/testkit/nodetest"
)

// TestDrain checks that a node that is told to stop answers the calls that it has
// accepted, refuses others as not executed, and ends without an error.
func TestDrain(t *testing.T) {
	s := nodetest.NewServer(t, mpreg.Config{})
	stop := nodetest.Run(t, s)
	started, release := make(chan struct{}), make(chan struct{})
	testkit.Must(t, s.Register("nested", func(ctx context.Context) (string, error) {
		close(started)
		<-release
		return mpreg.Call[string](ctx, mpreg.FromContext(ctx), "echo", "also while draining")
	}))
	c := nodetest.Connect(t, s.URL())
	got := make(chan string, 1)
	go func() {
		text, err := mpreg.Call[string](context.Background(), c, "nested")
		got <- fmt.Sprint(text, err)
	}()
	<-started
	ended := make(chan error, 1)
	go func() { ended <- stop() }()
	var refused error
	for refused == nil {
		_, refused = c.Call(t.Context(), "echo", 1)
	}
	var e *mpreg.Error
	if !errors.As(refused, &e) || e.Code != mpreg.Unavailable || e.Executed != mpreg.ExecutedNo {
		t.Errorf("a call while draining: %v", refused)
	}
	if node, client := s.Ready(t.Context()), s.Client().Ready(t.Context()); node == nil || client == nil {
		t.Errorf("ready while draining: the node %v, its client %v", node, client)
	}
	close(release)
	if text := <-got; text != "also while draining<nil>" {
		t.Errorf("the call that was accepted: %s", text)
	}
	if err := <-ended; err != nil {
		t.Errorf("Serve: %v", err)
	}
	if err := s.Serve(t.Context()); err == nil {
		t.Error("a second Serve succeeded")
	}
	if _, err := s.Client().Call(t.Context(), "echo", 1); !errors.Is(err, mpreg.Unavailable) {
		t.Errorf("the node's client after it: %v", err)
	}
}

// TestDrainUnderLoad checks that each call either succeeds or did not run, at whatever
// moment the node drains.
func TestDrainUnderLoad(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	s := nodetest.NewServer(t, mpreg.Config{})
	stop := nodetest.Run(t, s)
	var ran, succeeded atomic.Int64
	testkit.Must(t, s.Register("count", func() { ran.Add(1) }))
	var callers sync.WaitGroup
	warm := make(chan struct{}, 16)
	for range 16 {
		c := nodetest.Connect(t, s.URL())
		callers.Go(func() {
			for i := 0; ; i++ {
				_, err := c.Call(context.Background(), "count")
				if err == nil {
					succeeded.Add(1)
					if i == 20 {
						warm <- struct{}{}
					}
					continue
				}
				var e *mpreg.Error
				if !errors.As(err, &e) || e.Code != mpreg.Unavailable || e.Executed != mpreg.ExecutedNo {
					t.Errorf("got %v, want unavailable and executed no", err)
				}
				return
			}
		})
	}
	for range 16 {
		<-warm
	}
	testkit.Must(t, stop())
	callers.Wait()
	if ran.Load() != succeeded.Load() || ran.Load() < 16*20 {
		t.Errorf("%d ran, %d succeeded", ran.Load(), succeeded.Load())
	}
}

// TestDrainDeadline checks that the drain deadline ends calls that do not end by
// themselves, and that Serve returns an error about them.
func TestDrainDeadline(t *testing.T) {
	bubble(t, mpreg.Config{DrainTimeout: time.Minute}, func(t *testing.T, s *mpreg.Server, c *mpreg.Client, stop func() error) {
		release := make(chan struct{})
		defer close(release)
		testkit.Must(t, s.Register("stubborn", func() { <-release }))
		called := make(chan error, 1)
		go func() {
			_, err := c.Call(context.Background(), "stubborn")
			called <- err
		}()
		synctest.Wait()
		start := time.Now()
		err := stop()
		if err == nil || !strings.Contains(err.Error(), "abandoned after 1m0s (running requests: 1") {
			t.Errorf("Serve: %v", err)
		}
		if took := time.Since(start); took < time.Minute || took > 65*time.Second {
			t.Errorf("took %v of fake time", took)
		}
		if err := <-called; !errors.Is(err, mpreg.Unavailable) {
			t.Errorf("the call: %v", err)
		}
	})
}

// TestDrainIsBounded checks that an authenticator that does not return can't hold up a
// drain.
func TestDrainIsBounded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		network := testkit.NewNetwork("node")
		asked, release := make(chan struct{}), make(chan struct{})
		defer close(release)
		s := nodetest.NewServer(t, mpreg.Config{DrainTimeout: time.Minute}, mpreg.WithListener(network["node"]),
			mpreg.WithAuthenticator(func(context.Context, mpreg.Credentials) (mpreg.Identity, error) {
				close(asked)
				<-release
				return mpreg.Identity{}, nil
			}))
		stop := nodetest.Run(t, s)
		ws := testkit.Dial(t, "ws://node", websocket.Dialer{NetDialContext: network.Dial})
		ws.Send(`{"role":"auth","u":"0","token":"x"}`)
		<-asked
		go func() {
			for err := error(nil); err == nil; {
				_, _, err = ws.ReadMessage()
			}
		}()
		if err := stop(); err == nil || !strings.Contains(err.Error(), "open connections: 1") {
			t.Errorf("Serve: %v", err)
		}
		_ = ws.Close()
	})
}

// fullPipe is the writer of a log that nothing reads: it blocks until the test ends.
type fullPipe struct{ read <-chan struct{} }

func (p fullPipe) Write(b []byte) (int, error) {
	<-p.read
	return len(b), nil
}

// TestDrainWithoutALog: a node whose log can't be written serves, and stops.
func TestDrainWithoutALog(t *testing.T) {
	log := slog.New(slog.NewTextHandler(fullPipe{t.Context().Done()}, &slog.HandlerOptions{Level: slog.LevelDebug}))
	s := nodetest.NewServer(t, mpreg.Config{}, mpreg.WithLogger(log))
	stop := nodetest.Run(t, s)
	if _, err := nodetest.Connect(t, s.URL(), mpreg.WithLogger(log)).Call(t.Context(), "echo", 1); err != nil {
		t.Error(err)
	}
	testkit.Must(t, stop())
}

// TestDrainByCaller: only the authorizer for drains allows one, the call has to name the node, and the node
// answers what it runs.
func TestDrainByCaller(t *testing.T) {
	all := func(context.Context, *mpreg.Invocation) error { return nil }
	entry := nodetest.Serve(t, mpreg.Config{}, mpreg.WithAuthorizer(all), mpreg.WithEntryAuthorizer(all))
	s := nodetest.NewServer(t, mpreg.Config{Peers: []string{entry.URL()}}, mpreg.WithDrainAuthorizer(all))
	started, release := make(chan struct{}), make(chan struct{})
	testkit.Must(t, s.Register("hold", func() { started <- struct{}{}; <-release }))
	served := make(chan error, 1)
	go func() { served <- s.Serve(t.Context()) }()
	testkit.Must(t, s.Ready(t.Context()))
	nodetest.Acquainted(t, entry, s)
	client := nodetest.Connect(t, entry.URL())
	_, err := client.Call(t.Context(), "mpreg.drain", entry.ID())
	if e := nodetest.AsError(t, err); e.Code != mpreg.PermissionDenied || e.Executed != mpreg.ExecutedNo {
		t.Errorf("without the option: %v", err)
	}
	client = client.With(mpreg.OnNode(s.ID()))
	if _, err := client.Call(t.Context(), "mpreg.drain", entry.ID()); !errors.Is(err, mpreg.InvalidArgument) {
		t.Errorf("with the id of another node: %v", err)
	}
	held := make(chan error, 1)
	go func() {
		_, err := client.Call(t.Context(), "hold")
		held <- err
	}()
	testkit.Within(t, "the call starts", started)
	_, err = client.Call(t.Context(), "mpreg.drain", s.ID())
	if err != nil || s.Status().State != "draining" || entry.Status().State != "running" {
		t.Errorf("%v; the node is %s, the other one %s", err, s.Status().State, entry.Status().State)
	}
	close(release)
	testkit.Must(t, testkit.Within(t, "the answer", held))
	testkit.Must(t, testkit.Within(t, "the end of Serve", served))
}
