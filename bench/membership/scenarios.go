package main

import (
	"context"
	"fmt"
	"runtime"
	"sync"
	"sync/atomic"
	"time"
)

var (
	startRow     = &row{"convergence after the last node starts", seconds}
	trafficRow   = &row{"startup traffic ÷ ideal", significant}
	idleRow      = &row{"idle traffic per node", rate}
	cpuRow       = &row{"idle CPU per node, share of a core", percent}
	goroutineRow = &row{"goroutines per node", tenths}
	heapRow      = &row{"heap per node, with all catalogs", data}
	functionRow  = &row{"new function seen by all", seconds}
)

// startScenario starts a cluster, leaves it alone, and then changes its
// catalogs. The last two steps need a complete cluster.
var startScenario = scenario{
	"start",
	[]*row{startRow, trafficRow, idleRow, cpuRow, goroutineRow, heapRow, functionRow},
	func(ctx context.Context, t *trial) error {
		last, err := t.startAll(ctx)
		if err != nil {
			return err
		}
		complete := t.expectCatalogs(t.running...)
		if err := t.await(ctx, startRow, last, complete, t.startLimit); err != nil {
			return err
		}
		if complete.isMet() {
			t.record(trafficRow, figure{value: float64(t.network.sent.Load()) / idealBytes(t.size)})
		}
		if err := idle(ctx, t); err != nil {
			return err
		}
		return functions(ctx, t)
	},
}

// idle records what a cluster costs while nothing happens.
func idle(ctx context.Context, t *trial) error {
	if err := pause(ctx, t.calm); err != nil {
		return err
	}
	before := used(t.network)
	goroutines, samples := 0, 0
	for end := before.at.Add(t.idle); time.Now().Before(end); samples++ {
		if err := pause(ctx, min(time.Second, time.Until(end))); err != nil {
			return err
		}
		goroutines += runtime.NumGoroutine() - t.empty.goroutines
	}
	cpu, sent, elapsed := cpuTime(), t.network.sent.Load(), time.Since(before.at)
	after := used(t.network)
	nodes := float64(t.size)
	t.record(idleRow, figure{value: float64(sent-before.sent) / elapsed.Seconds() / nodes})
	t.record(cpuRow, figure{value: float64(cpu-before.cpu) / float64(elapsed) / nodes})
	t.record(goroutineRow, figure{value: float64(goroutines)/float64(samples)/nodes - float64(t.helpers)})
	t.record(heapRow, figure{value: (float64(after.heap) - float64(t.empty.heap)) / nodes})
	return nil
}

// functions adds functions to one node after the other.
func functions(ctx context.Context, t *trial) error {
	for i := range t.repeats * 3 { // because these are quick
		node := (i*7 + 3) % t.size
		added := offer{fmt.Sprintf("new.function%03d", i), "dataset-new"}
		begin := time.Now()
		version, err := t.cluster.offer(node, added)
		if err != nil {
			return err
		}
		t.versions[node] = version
		if err := t.await(ctx, functionRow, begin, t.expectCatalogs(node), t.changeLimit); err != nil {
			return err
		}
	}
	return nil
}

var (
	leaveRow  = &row{"graceful leave seen by all", seconds}
	killRow   = &row{"killed process detected by all", seconds}
	freezeRow = &row{"frozen host detected by all", seconds}
)

var leaveScenario = scenario{"leave", []*row{leaveRow}, func(ctx context.Context, t *trial) error {
	return departures(ctx, t, leaveRow, func(node int) error { return t.cluster.leave(ctx, node) })
}}

var killScenario = scenario{"kill", []*row{killRow}, func(ctx context.Context, t *trial) error {
	return departures(ctx, t, killRow, func(node int) error {
		t.network.kill(node)
		t.cluster.kill(node)
		return nil
	})
}}

var freezeScenario = scenario{"freeze", []*row{freezeRow}, func(ctx context.Context, t *trial) error {
	return departures(ctx, t, freezeRow, func(node int) error {
		t.network.freeze(node)
		return nil
	})
}}

// departures takes nodes away one after the other. It takes the last ones,
// because no node was told of them at the start. It records the time from the
// beginning of a departure until all remaining nodes know of it.
func departures(ctx context.Context, t *trial, r *row, depart func(node int) error) error {
	if err := t.form(ctx); err != nil {
		return err
	}
	for i := range t.repeats {
		if err := pause(ctx, t.calm); err != nil {
			return err
		}
		node := t.size - 1 - i
		gone := t.expectGone(node)
		begin := time.Now()
		departed := make(chan error, 1)
		go func() { departed <- depart(node) }()
		err := t.await(ctx, r, begin, gone, t.changeLimit)
		if end := <-departed; err == nil {
			err = end
		}
		if err != nil {
			return err
		}
	}
	return nil
}

var (
	healRow    = &row{"50/50 partition heals: members", seconds}
	healAllRow = &row{"50/50 partition heals: new functions", seconds}
)

// partitionScenario splits a cluster for longer than the nodes need to take the
// other part for dead.
var partitionScenario = scenario{"partition", []*row{healRow, healAllRow}, func(ctx context.Context, t *trial) error {
	if err := t.form(ctx); err != nil {
		return err
	}
	if err := pause(ctx, t.calm); err != nil {
		return err
	}
	t.network.split(t.size / 2)
	changed := []int{0, t.size - 1}
	for _, node := range changed {
		version, err := t.cluster.offer(node, offer{"apart", "dataset-new"})
		if err != nil {
			return err
		}
		t.versions[node] = version
	}
	if err := pause(ctx, t.split); err != nil {
		return err
	}
	begin := time.Now()
	t.network.heal()
	if err := t.await(ctx, healRow, begin, t.expectMembers(), t.healLimit); err != nil {
		return err
	}
	return t.await(ctx, healAllRow, begin, t.expectCatalogs(changed...), t.healLimit)
}}

var loadRow = &row{"false deaths under CPU load", count}

// loadScenario keeps all cores busy with other work, and records how often a
// node took another one for dead.
var loadScenario = scenario{"load", []*row{loadRow}, func(ctx context.Context, t *trial) error {
	if err := t.form(ctx); err != nil {
		return err
	}
	if err := pause(ctx, t.calm); err != nil {
		return err
	}
	before := t.views.died()
	var stop atomic.Bool
	var busy sync.WaitGroup
	for range runtime.GOMAXPROCS(0) {
		busy.Go(func() { spin(&stop) })
	}
	err := pause(ctx, t.load)
	deaths := t.views.died() - before
	stop.Store(true)
	busy.Wait()
	if err == nil {
		t.record(loadRow, figure{value: float64(deaths)})
	}
	return err
}}

// spin keeps a core busy until stop is set, and returns how often it has looked
// at stop.
func spin(stop *atomic.Bool) (looked uint64) {
	for !stop.Load() {
		looked++
	}
	return looked
}
