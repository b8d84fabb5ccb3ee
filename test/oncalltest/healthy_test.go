package oncalltest_test

import (
	"context"
	"fmt"
	"iter"
	"math"
	"strings"
	"time"

	"github.com/mpreg/mpreg"
)

var healthy = []scenario{
	{name: "daily-cycle", healthy: 150 * minute, serve: plain, run: func(w *world) { // from noon to noon, shortened
		w.load("get", 2*second, func() float64 { return 0.01 + 4*math.Pow(math.Cos(w.minutes()/150*math.Pi), 4) })
	}},
	{name: "mixed-hardware", healthy: 40 * minute, run: users,
		serve: get(func(ctx context.Context, w *world, node, id int) (string, error) {
			return fmt.Sprint(id), w.work(ctx, either(node == 1, 500*ms, 140*ms), 0.1)
		})},
	{name: "bursts", healthy: 40 * minute, serve: plain, run: func(w *world) {
		w.load("get", 2*second, func() float64 { return either[float64](int(w.minutes())%10 == 9, 20, 1) })
	}},
	{name: "nightly-batch", healthy: 60 * minute, // for 20 minutes, a job reads 200 records at a time
		serve: func(w *world, _ int, s *mpreg.Server) {
			s.MustRegister("list", func(ctx context.Context, from, n int) (string, error) {
				record, err := w.answer(ctx, from, time.Duration(20+2*n)*ms, 0)
				return strings.Repeat(record, n), err
			})
		},
		run: func(w *world) {
			list := func(n int) func(context.Context, *mpreg.Client) error {
				return func(ctx context.Context, c *mpreg.Client) error { _, err := c.Call(ctx, "list", w.id(), n); return err }
			}
			w.arrive(steady(2), list(1))
			w.arrive(func() float64 { return either(int(w.minutes())/20 == 1, 0.7, 0) }, list(200))
		}},
	{name: "cold-caches", healthy: 60 * minute, // the misses fall from all to 5%, by half every 2 minutes
		serve: func(w *world, node int, s *mpreg.Server) {
			born := w.minutes()
			get(func(ctx context.Context, w *world, _, id int) (string, error) {
				if w.chance(0.05) || born > 1 && w.chance(math.Exp2((born-w.minutes())/2)) {
					return w.answer(ctx, id, 120*ms, 0)
				}
				return w.answer(ctx, id, 2*ms, 0)
			})(w, node, s)
		},
		run: func(w *world) { users(w); w.wait(40 * minute); w.deploy() }},
	{name: "log-normal", healthy: 30 * minute, run: patientUsers, serve: tenfold(logNormal(1))},
	{name: "two-peaks", healthy: 30 * minute, run: patientUsers, serve: tenfold(twoPeaked(fixed(0.6)))},
	{name: "only-long-calls-remain", nodes: 5, healthy: 25 * minute, run: patientUsers,
		serve: behindGateways(tenfold(twoPeaked(func(w *world) float64 { return either(w.minutes() < 15, 0.1, 1) })))},
	{name: "drifting-peaks", healthy: 40 * minute, run: patientUsers, // the misses rise from 35% to 80%, and fall again
		serve: tenfold(twoPeaked(func(w *world) float64 { return 0.35 + 0.45*math.Sin(w.minutes()/40*math.Pi) }))},
	{name: "heavy-tail", healthy: 40 * minute, // the median is 0.3 s, and the 99th percentile 6 s
		serve: get(func(ctx context.Context, w *world, _, id int) (string, error) {
			return fmt.Sprint(id), w.work(ctx, 300*ms, 1.3)
		}),
		run: func(w *world) { w.load("get", 10*minute, steady(3)) }},
	{name: "application-errors", healthy: 60 * minute, run: users, // from 1% to 5% and back
		serve: get(func(ctx context.Context, w *world, _, id int) (string, error) {
			return w.answer(ctx, id, 20*ms, 0.03-0.02*math.Cos(w.minutes()/30*math.Pi))
		})},
	{name: "one-timeout-in-1000", healthy: 40 * minute, run: users, // beside 3% application errors
		serve: get(func(ctx context.Context, w *world, _, id int) (string, error) {
			if w.chance(0.001) {
				<-ctx.Done()
			}
			return w.answer(ctx, id, 20*ms, 0.03)
		})},
	{name: "invalid-input", healthy: 30 * minute, serve: plain, run: func(w *world) { w.mistyping(steady(3)) }},
	{name: "users-cancel", healthy: 60 * minute, // from 4% to 16% and back
		serve: get(func(ctx context.Context, w *world, _, id int) (string, error) { return w.answer(ctx, id, 300*ms, 0) }),
		run: func(w *world) {
			w.arrive(steady(3), func(ctx context.Context, c *mpreg.Client) error {
				ctx, cancel := context.WithCancel(ctx)
				defer cancel()
				if w.chance(0.1 - 0.06*math.Cos(w.minutes()/30*math.Pi)) {
					time.AfterFunc(100*ms, cancel)
				}
				_, err := c.Call(ctx, "get", w.id())
				return err
			})
		}},
	{name: "popular-record", healthy: 40 * minute, serve: plain, run: func(w *world) { // it gets 30% of the calls for a while
		w.arrive(steady(3), func(ctx context.Context, c *mpreg.Client) error {
			_, err := c.Call(ctx, "get", either(int(w.minutes())/15 == 1 && w.chance(0.3), 424242, w.id()))
			return err
		})
	}},
	{name: "autoscaling", nodes: 5, healthy: 40 * minute, serve: plain, run: func(w *world) {
		for users(w); w.wait(5*minute + 3*second); {
			w.retire(4)
			w.retire(3)
			if w.wait(12 * minute) {
				w.Node(3).Restart()
				w.Node(4).Restart()
			}
		}
	}},
	{name: "answers", healthy: 20 * minute, run: users, // half of the calls, and after ten minutes all
		serve: get(func(_ context.Context, w *world, _, id int) (string, error) {
			codes := []mpreg.Code{2103, mpreg.NotFound, mpreg.PermissionDenied}
			return "", either[error](w.minutes() > 10 || w.chance(0.5), mpreg.Errorf(codes[id%3], "no"), nil)
		})},
	{name: "office-closes", nodes: 5, healthy: 25 * minute, serve: behindGateways(plain), run: func(w *world) {
		w.mistyping(func() float64 { return either(w.minutes() < 8, 15, 0.02) })
	}},
	{name: "long-job-and-quiet-feed", healthy: 20 * minute,
		serve: func(w *world, _ int, s *mpreg.Server) {
			s.MustRegister("report", func(ctx context.Context) error { return sleep(ctx, 15*minute) })
			s.MustRegister("feed", func(ctx context.Context) iter.Seq2[int, error] {
				return func(yield func(int, error) bool) {
					for w.minutes() < 3 && w.wait(second) {
						if !yield(1, nil) {
							return
						}
					}
					<-ctx.Done()
				}
			})
		},
		run: func(w *world) {
			client := w.Client().With(mpreg.Timeout(time.Hour))
			w.tasks.Go(func() { _, _ = client.Call(w.ctx, "report") })
			for range client.Stream(w.ctx, "feed") {
			}
		}},
}

// halfDay combines the healthy traffic: a daily cycle with bursts, a batch job, caches that are cold after a deployment every
// four hours, and some errors of every kind.
var halfDay = scenario{
	healthy: 12 * time.Hour,
	serve: behindCheckout(func(w *world, node int, s *mpreg.Server) {
		born := w.minutes()
		get(func(ctx context.Context, w *world, _, id int) (string, error) {
			switch {
			case id < 0: // the batch job
				return w.answer(ctx, id, 400*ms, 0)
			case w.chance(0.001):
				return "", sleep(ctx, time.Hour)
			case w.chance(0.3):
				return "", mpreg.Errorf(2103, "cache miss")
			case w.chance(0.05 + math.Exp2((born-w.minutes())/2)):
				return w.answer(ctx, id, 120*ms, 0.03)
			}
			return w.answer(ctx, id, 2*ms, 0.03)
		})(w, node, s)
	}),
	run: func(w *world) {
		rate := func() float64 {
			return (0.3 + math.Pow(math.Cos(w.minutes()/720*math.Pi), 4)) * either[float64](int(w.minutes())%45 == 44, 10, 1)
		}
		w.load("checkout", 2*second, rate)
		w.mistyping(rate)
		w.arrive(func() float64 { return either(int(w.minutes())/30 == 12, 0.5, 0) }, func(ctx context.Context, c *mpreg.Client) error {
			_, err := c.Call(ctx, "get", -1)
			return err
		})
		for w.wait(4*time.Hour + 3*second) {
			w.deploy()
		}
	},
}
