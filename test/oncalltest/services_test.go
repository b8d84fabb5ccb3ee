package oncalltest_test

import (
	"context"
	"fmt"
	"time"

	"github.com/mpreg/mpreg"
)

// get registers a function that takes an ID.
func get(f func(ctx context.Context, w *world, node, id int) (string, error)) func(*world, int, *mpreg.Server) {
	return func(w *world, node int, s *mpreg.Server) {
		s.MustRegister("get", func(ctx context.Context, id int) (string, error) { return f(ctx, w, node, id) })
	}
}

var plain = get(func(ctx context.Context, w *world, _, id int) (string, error) { return w.answer(ctx, id, 20*ms, 0.02) })

func users(w *world) { w.load("get", 2*second, steady(3)) }

// pinnedUsers is like users, but the seed also chooses the node of each call. A node's own choice is not repeatable, and
// near a threshold it decides whether the errors that one node sees make a problem's severity fall by chance.
func pinnedUsers(w *world) {
	w.arrive(steady(3), func(ctx context.Context, c *mpreg.Client) error {
		node := mpreg.OnNode(fmt.Sprint("node-", w.id()%defaultNodes))
		_, err := c.With(mpreg.Timeout(2*second), node).Call(ctx, "get", w.id())
		return err
	})
}

// faulty is plain, except during the incident.
func faulty(f func(ctx context.Context, w *world, node int) error) func(*world, int, *mpreg.Server) {
	return get(func(ctx context.Context, w *world, node, id int) (string, error) {
		if w.faulty.Load() {
			if err := f(ctx, w, node); err != nil {
				return "", err
			}
		}
		return w.answer(ctx, id, 20*ms, 0.02)
	})
}

// release is faulty on the nodes that start during the incident.
func release(f func(ctx context.Context, w *world, node int) error) func(*world, int, *mpreg.Server) {
	return func(w *world, node int, s *mpreg.Server) {
		if w.faulty.Load() {
			faulty(f)(w, node, s)
		} else {
			plain(w, node, s)
		}
	}
}

// behindCheckout adds a function that calls get.
func behindCheckout(serve func(*world, int, *mpreg.Server)) func(*world, int, *mpreg.Server) {
	return func(w *world, node int, s *mpreg.Server) {
		serve(w, node, s)
		s.MustRegister("checkout", func(ctx context.Context, id int) (string, error) {
			return mpreg.Call[string](ctx, mpreg.FromContext(ctx), "get", id)
		})
	}
}

func shoppers(w *world) { w.load("checkout", 2*second, steady(2)) }

// behindGateways leaves the function to the nodes that have no clients, so errors and successes are counted on different nodes.
func behindGateways(serve func(*world, int, *mpreg.Server)) func(*world, int, *mpreg.Server) {
	return func(w *world, node int, s *mpreg.Server) {
		if node >= defaultNodes {
			serve(w, node, s)
		}
	}
}

// failsAt returns an error from a share of the calls during the incident.
func failsAt(share float64, err error) func(*world, int, *mpreg.Server) {
	return faulty(func(_ context.Context, w *world, _ int) error { return either(w.chance(share), err, nil) })
}

// mistyping makes calls of which 2% have an invalid argument.
func (w *world) mistyping(rate func() float64) {
	w.arrive(rate, func(ctx context.Context, c *mpreg.Client) error {
		_, err := c.With(mpreg.Timeout(2*second)).Call(ctx, "get", either[any](w.chance(0.02), "12x", w.id()))
		return err
	})
}

func either[T any](condition bool, then, otherwise T) T {
	if condition {
		return then
	}
	return otherwise
}

// A latency takes the time of one call, multiplied by a factor.
type latency func(ctx context.Context, w *world, factor int) error

func logNormal(sigma float64) latency {
	return func(ctx context.Context, w *world, factor int) error {
		return w.work(ctx, time.Duration(factor)*50*ms, sigma)
	}
}

// twoPeaked is the latency of a cache whose share of misses may change with time.
func twoPeaked(misses func(*world) float64) latency {
	return func(ctx context.Context, w *world, factor int) error {
		return w.work(ctx, time.Duration(factor)*either(w.chance(misses(w)), 400*ms, 15*ms), 0.3)
	}
}

func fixed(share float64) func(*world) float64 { return func(*world) float64 { return share } }

// tenfold serves a function whose calls take ten times as long during the incident.
func tenfold(work latency) func(*world, int, *mpreg.Server) {
	return get(func(ctx context.Context, w *world, _, _ int) (string, error) {
		return "", work(ctx, w, either(w.faulty.Load(), 10, 1))
	})
}

func patientUsers(w *world) { w.load("get", 10*minute, steady(3)) }

// mistypingAt makes two calls a second, of which a share have an invalid argument during the incident.
func mistypingAt(share float64) func(*world) {
	return func(w *world) {
		w.arrive(steady(2), func(ctx context.Context, c *mpreg.Client) error {
			_, err := c.Call(ctx, "get", either[any](w.faulty.Load() && w.chance(share), "12x", w.id()))
			return err
		})
	}
}
