package clustertest_test

import (
	"context"
	"errors"
	"iter"
	"runtime"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/internal/testkit"
	"github.com/mpreg/mpreg/mpregtest"
)

const watchTopic mpreg.Def[func(context.Context, string) (iter.Seq2[int, error], error)] = "subscribe"

// A broker provides watchTopic. The topic selects the behavior.
type broker struct {
	started, iterating atomic.Int32
	published          chan int
}

func (b *broker) subscribe(ctx context.Context, topic string) (iter.Seq2[int, error], error) {
	if n := b.started.Add(1); topic == "missing" || topic == "flaky" && n == 1 {
		return nil, mpreg.Errorf(2001, "no such topic")
	}
	return func(yield func(int, error) bool) {
		b.iterating.Add(1)
		defer b.iterating.Add(-1)
		switch topic {
		case "broken":
			yield(0, mpreg.Errorf(2002, "the topic is broken"))
		case "flaky", "short":
			_ = yield(1, nil) && yield(2, nil)
		case "endless":
			for yield(1, nil) {
			}
		case "live":
			select {
			case n := <-b.published:
				yield(n, nil)
			case <-ctx.Done():
			}
		}
	}, nil
}

// onEachPath runs test with each kind of client of a broker on node 0.
func onEachPath(t *testing.T, test func(*testing.T, *broker, *mpreg.Client), opts ...mpregtest.Option) {
	t.Helper()
	for name, connect := range map[string]func(*mpregtest.Cluster) *mpreg.Client{
		"in process":          func(c *mpregtest.Cluster) *mpreg.Client { return c.Node(0).Server().Client() },
		"in process, relayed": func(c *mpregtest.Cluster) *mpreg.Client { return c.Node(1).Server().Client() },
		"remote":              func(c *mpregtest.Cluster) *mpreg.Client { return c.Node(0).Client() },
		"remote, relayed":     func(c *mpregtest.Cluster) *mpreg.Client { return c.Node(1).Client() },
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c, b := mpregtest.NewCluster(t, 2, opts...), &broker{published: make(chan int)}
				testkit.Must(t, watchTopic.Register(c.Node(0).Server(), b.subscribe, nil))
				c.WaitConverged()
				test(t, b, connect(c))
			})
		})
	}
}

// wantLoop loops over items. code is that of the last pair, or 0.
func wantLoop(t *testing.T, items iter.Seq2[int, error], want []int, code mpreg.Code) {
	t.Helper()
	var got []int
	var last error
	for item, err := range items {
		if last = err; err == nil {
			got = append(got, item)
		}
	}
	if !slices.Equal(got, want) || code == 0 && last != nil || code != 0 && !errors.Is(last, code) {
		t.Errorf("the loop got %v and %v, want %v and code %d", got, last, want, code)
	}
}

func (b *broker) want(t *testing.T, started, iterating int32) {
	t.Helper()
	synctest.Wait()
	if s, i := b.started.Load(), b.iterating.Load(); s != started || i != iterating {
		t.Errorf("%d calls have started and %d are running, want %d and %d", s, i, started, iterating)
	}
}

func (b *broker) mustOpen(ctx context.Context, t *testing.T, c *mpreg.Client, topic string) iter.Seq2[int, error] {
	t.Helper()
	before := time.Now()
	items, err := watchTopic.Bind(c)(ctx, topic)
	testkit.Must(t, err)
	if waited := time.Since(before); waited > 0 {
		t.Errorf("the call returned %v after the function", waited)
	}
	return items
}

func TestStreamStartsAtTheCall(t *testing.T) {
	onEachPath(t, func(t *testing.T, b *broker, c *mpreg.Client) {
		testkit.Must(t, watchTopic.Check(t.Context(), c))
		if items, err := watchTopic.Bind(c)(t.Context(), "missing"); items != nil || !errors.Is(err, mpreg.Code(2001)) {
			t.Errorf("got a stream: %t, and %v; want only code 2001", items != nil, err)
		}
		wantLoop(t, b.mustOpen(t.Context(), t, c, "broken"), nil, 2002)
		wantLoop(t, b.mustOpen(t.Context(), t, c, "empty"), nil, 0)
		short := b.mustOpen(t.Context(), t, c.With(mpreg.OnEvent(func(e mpreg.Event) {
			if e.Kind == "opened" {
				t.Error("the application got an event of the protocol")
			}
		})), "short")
		synctest.Wait()
		wantLoop(t, short, []int{1, 2}, 0)

		live := b.mustOpen(t.Context(), t, c, "live")
		b.want(t, 5, 1)
		b.published <- 7
		wantLoop(t, live, []int{7}, 0)
		wantLoop(t, live, nil, mpreg.InvalidRequest)
		b.want(t, 5, 0)
	})
}

func TestUnreadStreamEnds(t *testing.T) {
	onEachPath(t, func(t *testing.T, b *broker, c *mpreg.Client) {
		ctx, cancel := context.WithCancel(t.Context())
		canceled := b.mustOpen(ctx, t, c, "endless")
		b.want(t, 1, 1)
		cancel()
		b.want(t, 1, 0)
		wantLoop(t, canceled, nil, mpreg.Canceled)

		expired := b.mustOpen(t.Context(), t, c.With(mpreg.Timeout(time.Second)), "endless")
		testkit.Pass(2 * time.Second)
		b.want(t, 2, 0)
		wantLoop(t, expired, nil, mpreg.DeadlineExceeded)

		kept := b.mustOpen(context.WithoutCancel(t.Context()), t, c, "live")
		b.mustOpen(context.WithoutCancel(t.Context()), t, c, "endless")
		runtime.GC()
		testkit.Pass(2 * time.Second)
		b.want(t, 4, 1)
		b.published <- 7
		wantLoop(t, kept, []int{7}, 0)
	})
}

func TestPanicInTheLoopEndsTheStream(t *testing.T) {
	onEachPath(t, func(t *testing.T, b *broker, c *mpreg.Client) {
		defer func() {
			if got := recover(); got != "in the loop" {
				t.Errorf("recovered %v, want the loop's panic", got)
			}
			b.want(t, 1, 0)
		}()
		for range b.mustOpen(t.Context(), t, c, "endless") {
			panic("in the loop")
		}
	})
}

func retryOnce(next mpreg.Invoker) mpreg.Invoker {
	return func(ctx context.Context, inv *mpreg.Invocation) (mpreg.Value, error) {
		if v, err := next(ctx, inv); err == nil {
			return v, nil
		}
		return next(ctx, inv)
	}
}

// TestOpenStreamIsNotRetried checks that an interceptor can retry a call only until it has returned its stream.
func TestOpenStreamIsNotRetried(t *testing.T) {
	check := func(t *testing.T, b *broker, c *mpreg.Client) {
		t.Helper()
		wantLoop(t, b.mustOpen(t.Context(), t, c, "flaky"), []int{1, 2}, 0)
		b.want(t, 2, 0)
		wantLoop(t, b.mustOpen(t.Context(), t, c, "broken"), nil, 2002)
		b.want(t, 3, 0)
	}
	t.Run("client", func(t *testing.T) {
		onEachPath(t, func(t *testing.T, b *broker, c *mpreg.Client) { check(t, b, c.With(mpreg.Intercept(retryOnce))) })
	})
	t.Run("node", func(t *testing.T) {
		onEachPath(t, check, mpregtest.ServerOptions(func(int) []mpreg.ServerOption {
			return []mpreg.ServerOption{mpreg.WithInterceptors(retryOnce)}
		}))
	})
}

func TestOpenStreamDoesNotFailOver(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, brokers := mpregtest.NewCluster(t, 3), [2]broker{}
		testkit.Must(t, watchTopic.Register(c.Node(0).Server(), brokers[0].subscribe, nil, mpreg.Idempotent()))
		c.WaitConverged()
		items := brokers[0].mustOpen(t.Context(), t, c.Node(2).Client(mpreg.Idempotent()), "live")
		testkit.Must(t, watchTopic.Register(c.Node(1).Server(), brokers[1].subscribe, nil, mpreg.Idempotent()))
		c.WaitConverged()
		c.Node(0).Kill()
		wantLoop(t, items, nil, mpreg.Unavailable)
		brokers[1].want(t, 0, 0)
	})
}

func TestInterceptorOfAStreamPanicsInTheCaller(t *testing.T) {
	onEachPath(t, func(t *testing.T, _ *broker, c *mpreg.Client) {
		defer func() {
			if got := recover(); got != "in the interceptor" {
				t.Errorf("recovered %v, want the interceptor's panic", got)
			}
		}()
		_, _ = watchTopic.Bind(c, mpreg.Intercept(func(mpreg.Invoker) mpreg.Invoker {
			return func(context.Context, *mpreg.Invocation) (mpreg.Value, error) { panic("in the interceptor") }
		}))(t.Context(), "short")
	})
}
