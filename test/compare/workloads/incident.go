package main

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/test/compare/simnet"
)

// An incident is something that goes wrong while a workload runs.
type incident struct {
	prepare step     // runs before the nodes start; may be nil
	strike  step     // returns when the incident is over
	only    []string // the workloads to list it with, if it takes too long for all
}

// A step acts on a world. The functions of this file return the steps from which incidents are made.
type step func(*world)

func steps(all ...step) step {
	return func(w *world) {
		for _, s := range all {
			s(w)
		}
	}
}

func lasts(d time.Duration) step { return func(*world) { sleep(d) } }

// repeat runs a step n times, with a gap between them.
func repeat(n int, gap time.Duration, s step) step {
	return steps(slices.Repeat([]step{lasts(gap), s}, n)[1:]...)
}

// A group selects nodes.
type group func(*world) []*node

func theGateway(w *world) []*node   { return w.nodes[:1] }
func oneProvider(w *world) []*node  { return w.providers[:1] }
func allProviders(w *world) []*node { return w.providers }
func theSpare(w *world) []*node     { return w.nodes[len(w.nodes)-1:] }
func allNodes(w *world) []*node     { return w.nodes }

func (g group) do(f func(*node)) step { return func(w *world) { each(g(w), f) } }

func kill(g group) step  { return g.do((*node).kill) }
func drain(g group) step { return g.do((*node).drain) }
func start(g group) step { return g.do((*node).restart) }

// rollOut replaces all nodes, one at a time.
func rollOut(w *world) {
	for _, n := range slices.Backward(w.nodes) {
		n.drain()
		sleep(sec)
		n.restart()
		sleep(3 * sec)
	}
}

// A side selects hosts of the network.
type side func(*world) []string

func theCallers(*world) []string { return []string{callersHost} }

func everyone(w *world) []string { return append(on(allNodes)(w), callersHost) }

func on(g group) side {
	return func(w *world) (names []string) {
		for _, n := range g(w) {
			names = append(names, n.name)
		}
		return names
	}
}

// A link is the paths between two sides.
type link struct {
	from, to side
	oneWay   bool
}

func (l link) change(f func(*simnet.Path)) step {
	return func(w *world) {
		w.network.Change(l.from(w), l.to(w), f)
		if !l.oneWay {
			w.network.Change(l.to(w), l.from(w), f)
		}
	}
}

func (l link) outage(d time.Duration) step {
	return steps(l.change(func(p *simnet.Path) { p.Down = true }), lasts(d), l.change(func(p *simnet.Path) { p.Down = false }))
}

func (l link) stick(w *world) { w.network.Stick(l.from(w), l.to(w)) }
func (l link) reset(w *world) { w.network.Reset(l.from(w), l.to(w)) }

// freeze holds the traffic of some nodes, as if their machines were paused. Their timers keep running.
func freeze(g group, d time.Duration) step {
	l := link{from: on(g), to: everyone}
	return steps(l.change(func(p *simnet.Path) { p.Held = true }), lasts(d), l.change(func(p *simnet.Path) { p.Held = false }))
}

func behindProxy(g group) step { return g.do((*node).addProxy) }

func hangBehindProxy(g group, d time.Duration) step {
	hang := func(on bool) step { return g.do(func(n *node) { n.proxy.hangs.Store(on) }) }
	return steps(hang(true), lasts(d), hang(false))
}

func setFault(g group, f fault) step { return g.do(func(n *node) { n.service.fault.Store(&f) }) }
func clearFault(g group) step        { return g.do(func(n *node) { n.service.fault.Store(nil) }) }

func faultFor(d time.Duration, g group, f fault) step {
	return steps(setFault(g, f), lasts(d), clearFault(g))
}

func neverAnswer(ctx context.Context, _ task) error {
	<-ctx.Done()
	return ctx.Err()
}

func slowDown(ctx context.Context, _ task) error { return wait(ctx, 2*sec) }

func loseDatabase(context.Context, task) error { return errors.New("the database is down") }

// pauseDatabase makes all calls wait until it is over. They ignore their contexts, as some drivers do.
func pauseDatabase(d time.Duration) step {
	return func(w *world) {
		end := time.Now().Add(d)
		faultFor(d, allProviders, func(context.Context, task) error {
			sleep(time.Until(end))
			return nil
		})(w)
	}
}

// poisonCall makes the next call crash each provider that runs it. After d, they start again.
func poisonCall(d time.Duration) step {
	return func(w *world) {
		id := w.report.peekID()
		each(w.providers, func(n *node) {
			crash := fault(func(_ context.Context, t task) error {
				if t.ID == id {
					n.kill()
				}
				return nil
			})
			n.service.fault.Store(&crash)
		})
		steps(lasts(d), clearFault(allProviders), start(allProviders))(w)
	}
}

const (
	ownCode        mpreg.Code = 2001
	registeredCode mpreg.Code = 2002
)

var errRegistered = errors.New("a registered error")

func registerError(*world) { mpreg.RegisterError(registeredCode, errRegistered) }

// failEachWay makes successive calls return each code that mpreg defines, an application's codes and plain errors, and panic.
func failEachWay(_ context.Context, t task) error {
	failures := []error{
		nil, errors.New("no code"), context.Canceled, context.DeadlineExceeded,
		mpreg.Errorf(ownCode, "its own code"), fmt.Errorf("wrapped: %w", errRegistered),
	}
	for code := mpreg.NotFound; code <= mpreg.Unavailable; code++ {
		failures = append(failures, mpreg.Errorf(code, "a code of mpreg"))
	}
	if err := failures[t.Turn%len(failures)]; err != nil {
		return err
	}
	panic("a bug in the function")
}

func requireTokens(w *world) { w.tokens = new(tokenProvider) }

func forClients(p *tokenProvider) *atomic.Bool { return &p.downForClients }
func forNodes(p *tokenProvider) *atomic.Bool   { return &p.downForNodes }

// loseTokenProvider takes the provider down just before tokens are due for renewal, and for d afterwards.
func loseTokenProvider(holders func(*tokenProvider) *atomic.Bool, d time.Duration) step {
	return func(w *world) {
		sleep(time.Until(nextRenewal()) - sec)
		holders(w.tokens).Store(true)
		sleep(sec + d)
		holders(w.tokens).Store(false)
	}
}

func limitNodes(inFlight int) step { return func(w *world) { w.config.MaxInFlight = inFlight } }

func limitFunction(concurrent int) step {
	return func(w *world) { w.function = append(w.function, mpreg.MaxConcurrent(concurrent)) }
}

// overload lets another program send a workload.
func overload(load workload) step {
	return func(w *world) {
		traffic := w.newTraffic(load, neighborHost)
		for range load.calls {
			traffic.send(excess)
			sleep(load.every)
		}
		traffic.wait()
	}
}
