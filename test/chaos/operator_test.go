package chaos_test

import (
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/mpreg/mpreg/internal/hook"
	"github.com/mpreg/mpreg/internal/testkit"
	"github.com/mpreg/mpreg/mpregtest"
)

// An operator causes the faults of a deployment, and sends bursts of probes around each, where failures
// are most likely. It runs on the test's goroutine.
type operator struct {
	*deployment
	t        *testing.T
	r        *rand.Rand
	cluster  *mpregtest.Cluster
	ledger   *ledger
	workers  *workers
	timeline *timeline
	workload *workload
	traffic  *traffic
}

// run causes the faults, and waits for all probes.
func (o *operator) run() {
	o.burst(10, time.Second, anyNode)
	o.pause(time.Second + upTo(o.r, time.Second))
	o.sendSlow()
	switch o.class {
	case noFault:
		o.burst(60, 5*time.Second, anyNode)
	case restarts:
		o.restartInTurn()
	case scaling:
		o.scale()
	case moves:
		for range 4 {
			o.move()
		}
	case oneHang:
		o.hang()
	default:
		o.strike()
	}
	o.traffic.wait()
}

func (o *operator) pause(d time.Duration) { testkit.Pass(d) }

// trips returns the time of n round trips.
func (d *deployment) trips(n int) time.Duration { return time.Duration(2*n) * d.latency }

// burst sends n probes at random times of a period.
func (o *operator) burst(n int, period time.Duration, node int) {
	for range n {
		o.traffic.send(o.workload.next(), upTo(o.r, period), node)
	}
}

// surround sends probes, and returns when some are running and others are about to start.
func (o *operator) surround(n int, lead time.Duration, node int) {
	o.burst(n/2, 2*lead, anyNode)
	o.burst(n/2, 2*lead, node)
	o.pause(lead)
}

// lead is about as long as a probe takes.
func (o *operator) lead() time.Duration { return 200*time.Millisecond + o.trips(3) }

// sendSlow sends the slow probes, if the deployment has any, and lets them run for a while.
func (o *operator) sendSlow() {
	if o.slow == 0 {
		return
	}
	node := anyNode
	if o.shortDrain {
		node = frontNode
	}
	for range 12 {
		o.traffic.send(o.workload.nextSlow(), upTo(o.r, time.Second), node)
	}
	o.burst(10, o.slow, anyNode)
	o.pause(oneOf(o.r, time.Second, upTo(o.r, o.slow)))
}

// restartInTurn restarts each victim as soon as the one before is ready.
func (o *operator) restartInTurn() {
	o.surround(16, o.lead(), o.victims[0])
	for i, node := range o.victims {
		o.burst(8, o.lead(), anyNode)
		o.stop(node)
		o.pause(oneOf(o.r, 0, upTo(o.r, time.Second), upTo(o.r, 5*time.Second)))
		o.start(node)
		if i+1 < len(o.victims) { // so that the next one has requests to finish
			o.burst(6, o.trips(4), o.victims[i+1])
		}
		o.awaitReady(node)
	}
	o.burst(8, o.lead(), anyNode)
}

// scale starts the spares, and stops the victims together as soon as the spares are ready.
func (o *operator) scale() {
	o.surround(16, o.lead(), anyNode)
	for _, node := range o.spares {
		o.pause(oneOf(o.r, 0, upTo(o.r, o.lead())))
		o.start(node)
	}
	o.burst(10, o.trips(4), o.victims[0])
	for _, node := range o.spares {
		o.awaitReady(node)
	}
	o.burst(30, 2*o.lead(), anyNode)
	var stopping sync.WaitGroup
	for _, node := range o.victims {
		stopping.Go(func() { o.stop(node) })
		o.pause(oneOf(o.r, 0, upTo(o.r, o.lead())))
	}
	stopping.Wait()
	o.burst(8, o.lead(), anyNode)
}

// stop drains a node.
func (o *operator) stop(node int) {
	o.timeline.beginOutage(node, nil)
	o.pause(time.Microsecond) // in-process calls that chose the node at this instant are accepted first
	o.timeline.logf("%s drains", nodeName(node))
	if err := o.cluster.Node(node).Stop(); err != nil {
		o.t.Errorf("%s did not drain: %v", nodeName(node), err)
	}
	o.timeline.logf("%s has stopped", nodeName(node))
}

// start starts a node, whose program makes calls at once.
func (o *operator) start(node int) {
	o.cluster.Node(node).Restart()
	o.timeline.started(node)
	o.timeline.logf("%s starts", nodeName(node))
	o.burst(6, o.trips(6), node)
	o.burst(6, o.trips(12), anyNode)
}

// awaitReady polls /readyz, which is all that an orchestrator knows of a node.
func (o *operator) awaitReady(node int) {
	deadline := time.Now().Add(o.joinTime())
	for {
		response := httptest.NewRecorder()
		o.cluster.Node(node).Server().ServeReady(response, httptest.NewRequest(http.MethodGet, "/readyz", http.NoBody))
		if response.Code == http.StatusOK {
			break
		}
		if time.Now().After(deadline) {
			o.t.Errorf("%s is not ready after %v: %s", nodeName(node), o.joinTime(), response.Body)
			break
		}
		o.pause(o.latency)
	}
	o.timeline.endOutage(node)
	o.timeline.logf("%s is ready", nodeName(node))
}

// move registers a function or some shards on another node, and withdraws them from the old one as soon
// as the registration has spread.
func (o *operator) move() {
	f := oneOf(o.r, o.sharded, o.sharded, o.stream, o.limited, oneOf(o.r, o.plain...), oneOf(o.r, o.plain...))
	from := oneOf(o.r, f.providers()...)
	order := o.r.Perm(o.nodes)
	free := slices.IndexFunc(order, func(node int) bool { return !f.providedBy(node) })
	if free < 0 || len(f.workers) > 0 { // workers read the offers concurrently
		return
	}
	to := order[free]
	o.surround(16, o.lead(), anyNode)
	f.offers[to] = f.offers[from]
	o.timeline.logf("%s registers %s%v", nodeName(to), f.name, f.offers[to])
	if err := f.register(to, o.cluster.Node(to).Server(), o.ledger); err != nil {
		o.t.Error(err)
	}
	o.cluster.WaitConverged()
	o.timeline.addOutage(outage{to, f, 0, o.timeline.now()})
	o.burst(10, o.trips(2), anyNode)
	o.pause(upTo(o.r, o.latency))
	o.timeline.beginOutage(from, f)
	o.timeline.logf("%s withdraws %s", nodeName(from), f.name)
	o.cluster.Node(from).Server().Unregister(f.name)
	delete(f.offers, from)
}

const (
	hangProbes  = 100 // how many probes call the hanging function
	hangOverlap = 4   // how many of them begin before the first can time out
)

// hang makes the function hang, and calls it through one coordinator, because each learns by itself.
func (o *operator) hang() {
	shape := oneOf(o.r, "single", "chain", "bulk")
	if o.chainHeavy {
		shape = oneOf(o.r, "chain", "chain", "bulk")
	}
	coordinator := o.r.IntN(o.nodes)
	interval := o.deadline(o.workload.nextHanging(shape)) / hangOverlap
	for range oneOf(o.r, 0, 20) { // the coordinator may have seen it work
		o.traffic.send(o.workload.nextHanging(shape), 0, coordinator)
		o.pause(o.trips(1))
	}
	o.timeline.logf("%s hangs on %s", o.hanging.name, nodeName(o.victims[0]))
	o.hanging.hang.begin()
	o.burst(20, hangProbes*interval, anyNode)
	for range hangProbes {
		o.traffic.send(o.workload.nextHanging(shape), 0, coordinator)
		o.pause(interval)
	}
}

// strike causes one abrupt fault, which may end while probes are still being sent.
func (o *operator) strike() {
	const period = 35 * time.Second // longer than any timeout of a connection
	near := anyNode
	if o.class.cuts() {
		near = oneOf(o.r, o.victims...)
	}
	lead := time.Second + o.lead()
	for range 16 { // their results are used together, shortly after the fault
		delay := upTo(o.r, time.Second)
		o.traffic.send(o.workload.nextExposed(lead+time.Second-delay), delay, near)
	}
	o.surround(40, lead, near)
	o.burst(15, detection, near)
	o.burst(15, period, near)
	o.burst(10, period, anyNode)
	undo := o.fail()
	if undo == nil || o.r.IntN(3) == 0 {
		return
	}
	o.pause(upTo(o.r, oneOf(o.r, detection, period)))
	o.timeline.logf("the %s ends", o.class)
	undo()
	o.burst(10, o.lead(), near)
}

// fail causes the abrupt fault. It returns what ends the fault, or nil.
func (o *operator) fail() (undo func()) {
	victim := o.victims[0]
	o.timeline.logf("%s %v", o.class, o.victims)
	switch o.class {
	case oneKill:
		o.timeline.beginOutage(victim, nil)
		o.cluster.Node(victim).Kill()
		return o.cluster.Node(victim).Restart
	case oneFreeze:
		o.timeline.beginOutage(victim, nil)
		o.cluster.Node(victim).Freeze()
		return o.cluster.Node(victim).Thaw
	case oneCut:
		o.cluster.Cut(victim, o.victims[1])
		o.cluster.Cut(o.victims[1], victim)
		return o.cluster.Heal
	case oneWayCut:
		from := o.r.IntN(2)
		o.cluster.Cut(o.victims[from], o.victims[1-from])
		return o.cluster.Heal
	case oneStuck:
		from := o.r.IntN(2)
		hook.MakeStuck(o.cluster, o.victims[from], o.victims[1-from], 0)
		return o.cluster.Heal
	}
	o.workers.kill(victim, 0)
	return nil
}
