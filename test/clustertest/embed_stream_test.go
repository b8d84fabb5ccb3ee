package clustertest_test

import (
	"context"
	"encoding/json"
	"errors"
	"io"
	"iter"
	"strings"
	"testing"
	"testing/iotest"
	"testing/synctest"
	"time"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/internal/testkit"
)

// idleStream sends one item, and ends without an error after d or when it is canceled.
func idleStream(ctx context.Context, d time.Duration) iter.Seq2[int, error] {
	return func(yield func(int, error) bool) {
		if yield(1, nil) {
			select {
			case <-time.After(d):
			case <-ctx.Done():
			}
		}
	}
}

// listenFor reads the stream "where" in the background.
func listenFor(ctx context.Context, client *mpreg.Client, d time.Duration) <-chan testkit.Outcome[any] {
	return testkit.Later(func() (_ any, last error) {
		for _, err := range mpreg.Stream[int](ctx, client, "where", d) {
			last = err
		}
		return nil, last
	})
}

func wantMoved(t *testing.T, err error) {
	t.Helper()
	e, ok := errors.AsType[*mpreg.Error](err)
	if !ok || e.Code != mpreg.Unavailable || e.Details["moved"] != true {
		t.Errorf("got %v, want Unavailable with the detail moved", err)
	}
}

func TestStreamEndsWhenItsKeyMoves(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newEmbeddedCluster(t, 3, func(_ int, s *mpreg.Server) error {
			return s.Register("where", mpreg.Func(idleStream, mpreg.Sharded(), mpreg.Idempotent()))
		})
		testkit.Must(t, c.Node(2).Stop())
		c.WaitConverged()
		client := c.Node(0).Client()
		var brief, long [placedKeys]<-chan testkit.Outcome[any]
		for key := range placedKeys {
			brief[key] = listenFor(t.Context(), client.With(mpreg.Key(key)), 30*time.Second)
			long[key] = listenFor(t.Context(), client.With(mpreg.Key(key)), 3*time.Minute)
		}
		testkit.Pass(time.Second)
		c.Node(2).Restart()
		for range 20 {
			testkit.Pass(5 * time.Second)
			if got := c.Node(0).Server().Status().Symptoms; len(got) > 0 {
				t.Fatalf("got the symptoms %+v, want none in a cluster that has grown", got)
			}
		}
		moved := 0
		for key := range placedKeys {
			testkit.Must(t, (<-brief[key]).Err) // it has ended within DrainTimeout
			err := (<-long[key]).Err
			if ownersOf(t, c.Node(0).Server(), key, 1)[0].Name == c.Node(2).Name() {
				moved++
				wantMoved(t, err)
			} else if err != nil {
				t.Errorf("key %d has not moved, but its stream ended with %v", key, err)
			}
		}
		if moved == 0 {
			t.Error("no key has moved")
		}
	})
}

func TestUploadEndsOnlyWhileItIsReadAfterItsKeyMoves(t *testing.T) {
	for name, test := range map[string]struct {
		read     func(io.Reader) error
		finishes bool
	}{
		"read to its end":       {func(r io.Reader) error { return iotest.TestReader(r, []byte("[1]")) }, true},
		"read as far as needed": {func(r io.Reader) error { return json.NewDecoder(r).Decode(new(any)) }, true},
		"read late": {func(r io.Reader) error {
			testkit.Delay(40*time.Second + 300*time.Millisecond)
			return json.NewDecoder(r).Decode(new(any))
		}, true},
		"still being read": {func(r io.Reader) error { return json.NewDecoder(r).Decode(new(any)) }, false},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				store := func(ctx context.Context, r io.Reader) error {
					err := test.read(r)
					testkit.Delay(time.Minute)
					return errors.Join(err, ctx.Err())
				}
				c := newEmbeddedCluster(t, 2, func(_ int, s *mpreg.Server) error { return s.Register("where", mpreg.Func(store, mpreg.Sharded())) })
				key := 0
				for ownersOf(t, c.Node(0).Server(), key, 1)[0].Name != c.Node(1).Name() {
					key++
				}
				testkit.Must(t, c.Node(1).Stop())
				c.WaitConverged()
				var body io.Reader = strings.NewReader("[1]")
				if !test.finishes {
					stalled, w := io.Pipe()
					defer w.Close()
					body = stalled
				}
				client := c.Node(0).Client(mpreg.Key(key))
				upload := testkit.Later(func() (mpreg.Value, error) { return client.Call(t.Context(), "where", mpreg.Input(body)) })
				testkit.Pass(time.Second)
				c.Node(1).Restart()
				if err := (<-upload).Err; test.finishes {
					testkit.Must(t, err)
				} else {
					wantMoved(t, err)
				}
			})
		})
	}
}

// The stream has missed the calls that went to the other node, however briefly that had the key.
func TestStreamEndsWhenItsKeyMovesAndReturns(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newEmbeddedCluster(t, 2, func(_ int, s *mpreg.Server) error {
			return s.Register("where", mpreg.Func(idleStream, mpreg.Sharded()))
		})
		key := 0
		for ownersOf(t, c.Node(0).Server(), key, 1)[0].Name != c.Node(1).Name() {
			key++
		}
		testkit.Must(t, c.Node(1).Stop())
		c.WaitConverged()
		stream := listenFor(t.Context(), c.Node(0).Client(mpreg.Key(key)), 3*time.Minute)
		testkit.Pass(100 * time.Millisecond)
		c.Node(1).Restart()
		testkit.Pass(300 * time.Millisecond)
		c.Node(1).Kill()
		wantMoved(t, (<-stream).Err)
	})
}

func TestStreamEndsWhenItsShardIsUnregistered(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newEmbeddedCluster(t, 2, func(_ int, s *mpreg.Server) error {
			return errors.Join(
				s.Register("where", mpreg.Func(idleStream, mpreg.Sharded()), "given-up"),
				s.Register("where", mpreg.Func(idleStream, mpreg.Sharded()), "kept"),
				s.Register("where", idleStream, "not-sharded"))
		})
		provider := c.Node(1).Server()
		client := c.Node(0).Client(mpreg.OnNode(provider.ID()))
		givenUp := listenFor(t.Context(), client.With(mpreg.At("given-up")), 3*time.Minute)
		kept := listenFor(t.Context(), client.With(mpreg.At("kept")), 3*time.Minute)
		notSharded := listenFor(t.Context(), client.With(mpreg.At("not-sharded")), 3*time.Minute)
		testkit.Pass(time.Second)
		testkit.Must(t, provider.UnregisterAndWait(t.Context(), "where", "given-up"))
		testkit.Must(t, provider.UnregisterAndWait(t.Context(), "where", "not-sharded"))
		wantMoved(t, (<-givenUp).Err)
		testkit.Must(t, (<-kept).Err)
		testkit.Must(t, (<-notSharded).Err)
	})
}

func TestUploadEndsWhenItsKeyMoves(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		discard := func(items iter.Seq2[int, error]) (last error) {
			for _, err := range items {
				last = err
			}
			return last
		}
		c := newEmbeddedCluster(t, 1, func(_ int, s *mpreg.Server) error {
			return s.Register("where", mpreg.Func(discard, mpreg.Sharded()))
		})
		client := c.Node(0).Client(mpreg.Key("room"), mpreg.Timeout(2*time.Minute))
		upload := testkit.Later(func() (mpreg.Value, error) {
			return client.Call(t.Context(), "where", idleStream(t.Context(), 3*time.Minute))
		})
		testkit.Pass(time.Second)
		testkit.Must(t, c.Node(0).Server().UnregisterAndWait(t.Context(), "where"))
		wantMoved(t, (<-upload).Err)
	})
}
