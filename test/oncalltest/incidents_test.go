package oncalltest_test

import (
	"context"
	"errors"
	"fmt"

	"github.com/mpreg/mpreg"
)

var incidents = []scenario{
	{name: "database-down", healthy: 10 * minute, first: "^get ", run: shoppers,
		serve: behindCheckout(faulty(func(context.Context, *world, int) error { return errors.New("database: connection refused") }))},
	{name: "database-slow", healthy: 10 * minute, first: "^get ", run: shoppers,
		serve: behindCheckout(faulty(func(ctx context.Context, w *world, _ int) error { return w.work(ctx, 1800*ms, 0.5) }))},
	{name: "full-disk", healthy: 10 * minute, first: "get [a-z ]* on node-1[.]", run: users,
		serve: faulty(func(_ context.Context, _ *world, node int) error {
			return either(node == 1, errors.New("no space left on device"), nil)
		})},
	{name: "throttled-node", healthy: 10 * minute, first: "^get .*node-1", run: users,
		serve: faulty(func(ctx context.Context, w *world, node int) error {
			if node != 1 {
				return nil
			}
			return w.work(ctx, 600*ms, 0.3)
		})},
	{name: "release-panics", healthy: 10 * minute, first: "^get ", run: users, begin: (*world).deploy, repair: (*world).deploy,
		serve: release(func(_ context.Context, w *world, _ int) error {
			if w.chance(0.08) {
				panic("assignment to entry in nil map")
			}
			return nil
		})},
	{name: "release-slow", healthy: 35 * minute, first: "^get .*slow", run: users, begin: (*world).deploy, repair: (*world).deploy,
		serve: release(func(ctx context.Context, w *world, _ int) error { return w.work(ctx, 400*ms, 0.3) })},
	{name: "node-lost", healthy: 10 * minute, first: "node-1 (is dead|fail)|Lost members", serve: plain, run: users,
		begin: func(w *world) { w.kill(1) }, repair: func(w *world) { w.Node(1).Restart() }},
	{name: "only-provider-lost", healthy: 10 * minute, first: "node-2 (is dead|died)", run: users,
		serve: func(w *world, node int, s *mpreg.Server) {
			if node == 2 {
				plain(w, node, s)
			}
		},
		begin: func(w *world) { w.kill(2) }, repair: func(w *world) { w.Node(2).Restart() }},
	{name: "overload", healthy: 10 * minute, first: "^get ",
		serve: func(w *world, _ int, s *mpreg.Server) {
			s.MustRegister("get", mpreg.Func(func(ctx context.Context, id int) (string, error) { return w.answer(ctx, id, 700*ms, 0) }, mpreg.MaxConcurrent(1)))
		},
		run: func(w *world) {
			w.load("get", 10*second, func() float64 { return either[float64](w.faulty.Load(), 8, 1) })
		}},
	{name: "deadlock", healthy: 10 * minute, first: "^get .*node-2", run: users,
		serve: faulty(func(_ context.Context, w *world, node int) error {
			for node == 2 && w.faulty.Load() {
				if !w.wait(20 * second) {
					break
				}
			}
			return nil
		})},
	{name: "rare-calls-fail", healthy: 10 * minute, first: "^get ", run: func(w *world) { w.load("get", 2*second, steady(0.15)) },
		serve: faulty(func(_ context.Context, w *world, _ int) error {
			return either(w.chance(0.7), errors.New("mail server: try again later"), nil)
		})},
	{name: "just-critical", healthy: 3 * minute, first: "^get fails", run: pinnedUsers, serve: failsAt(0.3, errors.New("deadlock detected"))},
	{name: "few-faults", nodes: 5, healthy: 3 * minute, first: "^get fails", run: users,
		serve: behindGateways(failsAt(0.05, mpreg.Errorf(mpreg.Unavailable, "too many connections")))},
	{name: "slow-without-timeouts", healthy: 3 * minute, first: "^get is slower", run: shoppers,
		serve: behindCheckout(faulty(func(ctx context.Context, w *world, _ int) error { return w.work(ctx, 250*ms, 0.4) }))},
	{name: "tenfold-log-normal", healthy: 5 * minute, settle: 5 * minute, first: "^get is slower", run: patientUsers, serve: tenfold(logNormal(1))},
	{name: "tenfold-heavy-tail", healthy: 5 * minute, settle: 5 * minute, first: "^get is slower", run: patientUsers, serve: tenfold(logNormal(1.3))},
	{name: "tenfold-few-misses", healthy: 5 * minute, settle: 5 * minute, first: "^get is slower", run: patientUsers, serve: tenfold(twoPeaked(fixed(0.15)))},
	{name: "tenfold-many-misses", healthy: 5 * minute, settle: 5 * minute, first: "^get is slower", run: patientUsers, serve: tenfold(twoPeaked(fixed(0.5)))},
	{name: "many-rejected", healthy: 3 * minute, first: "^get rejects", serve: plain, run: mistypingAt(0.4)},
	{name: "many-rejected-behind-gateways", nodes: 5, healthy: 3 * minute, first: "^get rejects", serve: behindGateways(plain), run: mistypingAt(0.4)},
	{name: "slow-crash-loop", healthy: 3 * minute, settle: 4 * minute, first: "crash loop", serve: plain, run: users,
		begin: func(w *world) {
			for w.faulty.Load() {
				w.kill(2)
				w.wait(2 * second)
				w.Node(2).Restart()
				w.wait(88 * second)
			}
		}},
	{name: "replica-ejected", nodes: 5, healthy: 3 * minute, first: "node-3 is ejected|fails on node-3",
		serve: behindGateways(func(w *world, node int, s *mpreg.Server) {
			for i := range 40 {
				s.MustRegister(fmt.Sprint("f", i), func(ctx context.Context) error {
					return either(node == 3 && w.faulty.Load(), errors.New("database: connection refused"), w.work(ctx, 10*ms, 0.3))
				})
			}
		}),
		run: func(w *world) {
			w.arrive(steady(5), func(ctx context.Context, c *mpreg.Client) error {
				_, err := c.Call(ctx, fmt.Sprint("f", w.id()%40))
				return err
			})
		}},
	{name: "shard-lost", healthy: 3 * minute, first: "node-2 (is dead|died)",
		serve: func(_ *world, node int, s *mpreg.Server) {
			s.MustRegister("search", func() {}, fmt.Sprint("shard=", node))
		},
		run: func(w *world) {
			w.arrive(steady(1), func(ctx context.Context, c *mpreg.Client) error {
				r := mpreg.NewRequest()
				r.Add("search").AtEach("shard=*").Optional(0, nil)
				_, err := c.Do(ctx, r)
				return err
			})
		},
		begin: func(w *world) { w.kill(2) }, repair: func(w *world) { w.Node(2).Restart() }},
}
