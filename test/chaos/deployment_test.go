package chaos_test

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"github.com/mpreg/mpreg"
)

// A faultClass is a kind of fault that the cluster must mask. Each seed of TestAvailability has one.
type faultClass string

const (
	noFault    faultClass = "none"
	restarts   faultClass = "restart"
	scaling    faultClass = "scale"
	moves      faultClass = "move"
	oneKill    faultClass = "kill"
	oneFreeze  faultClass = "freeze"
	oneCut     faultClass = "cut"
	oneWayCut  faultClass = "one-way cut"
	oneStuck   faultClass = "stuck connection"
	oneHang    faultClass = "hang"
	workerKill faultClass = "kill worker"
)

// faultClasses assigns a class to each seed, in turn. Their number is coprime to chainEvery.
var faultClasses = []faultClass{
	restarts, oneCut, noFault, oneKill, oneHang, scaling, oneFreeze, moves, restarts, workerKill, oneWayCut, oneStuck,
	oneCut, oneKill, scaling,
}

// chainEvery is how many seeds there are for each one whose requests are mostly chains.
const chainEvery = 4

// abrupt reports whether the fault interrupts running calls, which only idempotent ones survive.
func (c faultClass) abrupt() bool {
	return c == oneKill || c == oneFreeze || c.cuts() || c == workerKill
}

// cuts reports whether the fault stops the connection between two nodes from delivering.
func (c faultClass) cuts() bool { return c == oneCut || c == oneWayCut || c == oneStuck }

// frontNode is a seed that no scaling removes. It coordinates the requests that outlast DrainTimeout.
const frontNode = 0

// A deployment is the cluster of one seed of TestAvailability. Its functions are placed so that each
// always has a provider, whatever the seed's faults.
type deployment struct {
	scenario
	class        faultClass
	seedNodes    int           // how many nodes, the first ones, are seeds
	messageBytes int64         // MaxMessageBytes; 0 is the default
	large        int           // the size of a result that stays on its node
	slow         time.Duration // how long a slow command takes; 0 if there are none
	shortDrain   bool          // DrainTimeout covers one slow command, but not a request of several
	chainHeavy   bool          // most requests can travel as chains

	victims []int // the nodes that restart, leave, fail or hang, in that order; both ends of a cut
	spares  []int // the nodes that start later

	plain   []*function            // they return one result, and have no limit
	stream  *function              // its result is a list unless it is streamed
	merge   *function              // it takes an input stream
	limited *function              // it has a concurrency limit
	sharded *function              // it has the shards
	hanging *function              // nil unless the class is oneHang
	leader  *function              // provided only by the node on which that one hangs
	shards  []string               // in lexical order
	locs    map[*function][]string // the locs with which a function always has a provider
}

func newDeployment(seed uint64) *deployment {
	r := rand.New(rand.NewPCG(seed, 10))
	d := &deployment{
		class:      faultClasses[seed%uint64(len(faultClasses))],
		chainHeavy: seed%chainEvery == 0,
		locs:       make(map[*function][]string),
	}
	d.seed = seed
	d.drawNetwork(r)
	d.drawLimits(r)
	d.drawVictims(r)
	d.drawFunctions(r)
	return d
}

// oneOf returns one of its arguments.
func oneOf[T any](r *rand.Rand, of ...T) T { return of[r.IntN(len(of))] }

// upTo returns a duration from 0 up to, but excluding, d.
func upTo(r *rand.Rand, d time.Duration) time.Duration { return time.Duration(r.Int64N(int64(d))) }

func (d *deployment) drawNetwork(r *rand.Rand) {
	switch r.IntN(8) {
	case 0:
		d.nodes = 17 + r.IntN(8) // no longer a full mesh
	case 1:
		d.nodes = 7 + r.IntN(10)
	default:
		d.nodes = 3 + r.IntN(4)
	}
	d.latency = time.Duration(oneOf(r, 1, 1, 3, 10, 20, 40, 100)) * time.Millisecond
	if r.IntN(3) == 0 {
		d.hidden = 1 + r.IntN(min(d.nodes-2, 6)) // two nodes can be dialed, so that one may fail
	}
	d.seedNodes = oneOf(r, 2, 2, min(d.reachable(), 5))
}

// reachable returns how many nodes, the first ones, can be dialed.
func (d *deployment) reachable() int { return d.nodes - d.hidden }

func (d *deployment) drawLimits(r *rand.Rand) {
	d.keep = 1 << 10
	d.large = 2 << 10
	switch r.IntN(12) {
	case 0:
		d.keep = 0
		d.large = 70 << 10
	case 1:
		d.keep = -1
	}
	if d.keep > 0 && r.IntN(4) == 0 {
		d.messageBytes = 64 << 10
	}
	d.parallel = oneOf(r, 0, 0, 0, 0, 1, 2)
	d.drain = 30 * time.Second
	if d.class == oneHang || r.IntN(3) > 0 {
		return
	}
	d.slow = oneOf(r, 20*time.Second, 20*time.Second, 100*time.Second, 3*time.Minute)
	d.shortDrain = r.IntN(2) == 0
	d.drain = 5 * d.slow
	if d.shortDrain {
		d.drain = d.slow * 3 / 2
	}
}

func (d *deployment) drawVictims(r *rand.Rand) {
	order := r.Perm(d.nodes)
	if d.shortDrain && d.class == restarts || d.class == scaling {
		order = slices.DeleteFunc(order, func(node int) bool { return node == frontNode })
	}
	switch d.class {
	case restarts:
		d.victims = order[:min(len(order), 4)]
	case scaling:
		n := 1 + r.IntN(min(len(order)/2, 4))
		d.spares = order[:n]
		d.victims = order[n : n+1+r.IntN(n)]
	case oneKill, oneFreeze, oneHang, workerKill:
		d.victims = order[:1]
	case oneCut, oneWayCut, oneStuck:
		// Two unreachable nodes have no connection to cut.
		first := r.IntN(d.reachable())
		order = slices.DeleteFunc(order, func(node int) bool { return node == first })
		d.victims = []int{first, order[0]}
	}
}

func (d *deployment) drawFunctions(r *rand.Rand) {
	for i := range 6 {
		f := d.addFunction(r, fmt.Sprintf("f%d", i))
		f.keywords = i == 5
		d.place(r, f, pick(r, "cpu", "gpu"), i%3 == 2)
		d.plain = append(d.plain, f)
	}
	d.stream = d.addFunction(r, "stream")
	d.stream.streams = true
	d.place(r, d.stream, nil, r.IntN(3) == 0)
	d.merge = d.addFunction(r, "merge")
	d.merge.merges = true
	d.place(r, d.merge, nil, false)
	d.limited = d.addFunction(r, "limited")
	d.limited.limited = true
	d.place(r, d.limited, nil, r.IntN(3) == 0)
	d.sharded = d.addFunction(r, "sharded")
	for i := range 2 + r.IntN(3) {
		d.shards = append(d.shards, fmt.Sprintf("shard=%d", i))
		for _, node := range d.replicas(r) {
			d.sharded.offers[node] = append(d.sharded.offers[node], d.shards[i])
		}
	}
	if d.class == oneHang {
		d.addHang(r)
	}
}

func (d *deployment) addFunction(r *rand.Rand, name string) *function {
	f := &function{
		name:       name,
		idempotent: d.class.abrupt() || r.IntN(2) == 0,
		params:     oneOf(r, decoded, rawValues),
		offers:     make(map[int][]string),
		workers:    make(map[int]bool),
	}
	d.functions = append(d.functions, f)
	return f
}

// place gives a function its replicas, and perhaps further providers with other locs.
func (d *deployment) place(r *rand.Rand, f *function, locs []string, workers bool) {
	d.locs[f] = locs
	// /readyz does not cover external workers, so a restart cannot rely on them.
	reliable := d.class != restarts && d.class != scaling
	for _, node := range d.replicas(r) {
		f.offers[node] = locs
		if workers && reliable {
			f.workers[node] = true
		}
	}
	for range r.IntN(3) {
		node := r.IntN(d.nodes)
		if f.providedBy(node) {
			continue
		}
		f.offers[node] = oneOf(r, locs, pick(r, "cpu", "gpu"))
		if workers && !slices.Contains(d.spares, node) {
			f.workers[node] = true
		}
	}
}

// replicas returns as few nodes as keep a function available. The first is often a victim, so that the
// faults matter in a large cluster too.
func (d *deployment) replicas(r *rand.Rand) []int {
	for {
		pair := r.Perm(d.nodes)[:2]
		if affected := slices.Concat(d.victims, d.spares); len(affected) > 0 && r.IntN(2) == 0 {
			pair[0] = oneOf(r, affected...)
		}
		if d.class == restarts && r.IntN(3) == 0 {
			pair[1] = oneOf(r, d.victims...)
		}
		both := func(nodes []int) bool { return slices.Contains(nodes, pair[0]) && slices.Contains(nodes, pair[1]) }
		switch {
		case pair[0] == pair[1]:
		case d.class == scaling && (both(d.spares) || both(d.victims)):
		case !d.stops(pair[0]) && r.IntN(3) == 0:
			return pair[:1]
		default:
			return pair
		}
	}
}

// stops reports whether a node is out of service at some time.
func (d *deployment) stops(node int) bool {
	switch d.class {
	case restarts, scaling, oneKill, oneFreeze:
		return slices.Contains(d.victims, node) || slices.Contains(d.spares, node)
	}
	return false
}

// addHang adds a function that hangs on the victim, and one that draws its chains there.
func (d *deployment) addHang(r *rand.Rand) {
	victim := d.victims[0]
	d.hanging = d.addFunction(r, "hanging")
	d.hanging.hang = &hang{node: nodeName(victim)}
	d.hanging.offers[victim] = nil
	for healthy := 1 + r.IntN(2); len(d.hanging.offers) <= healthy; {
		d.hanging.offers[r.IntN(d.nodes)] = nil
	}
	if r.IntN(4) == 0 {
		d.hanging.workers[victim] = true
	}
	d.leader = d.addFunction(r, "leader")
	d.leader.idempotent = d.hanging.idempotent
	d.leader.offers[victim] = nil
}

// configure configures a node.
func (d *deployment) configure(node int, cfg *mpreg.Config) {
	d.scenario.configure(node, cfg)
	cfg.MaxMessageBytes = d.messageBytes
}

func (d *deployment) String() string {
	var b strings.Builder
	fmt.Fprintf(&b, "seed %d: %s of %v", d.seed, d.class, d.victims)
	if d.spares != nil {
		fmt.Fprintf(&b, " with spares %v", d.spares)
	}
	fmt.Fprintf(&b, "; %d nodes, the first %d seeds, the last %d unreachable; latency %v", d.nodes, d.seedNodes, d.hidden, d.latency)
	fmt.Fprintf(&b, "; KeepBytes %d, MaxMessageBytes %d, MaxParallel %d, DrainTimeout %v", d.keep, d.messageBytes, d.parallel, d.drain)
	for _, f := range d.functions {
		fmt.Fprintf(&b, "\n  %s (idempotent: %v) on", f.name, f.idempotent)
		for _, node := range f.providers() {
			fmt.Fprintf(&b, " %d%v", node, f.offers[node])
			if f.workers[node] {
				b.WriteString("(workers)")
			}
		}
	}
	return b.String()
}

// providers returns the nodes that provide the function, in order.
func (f *function) providers() []int { return slices.Sorted(maps.Keys(f.offers)) }

func (f *function) providedBy(node int) bool {
	_, ok := f.offers[node]
	return ok
}
