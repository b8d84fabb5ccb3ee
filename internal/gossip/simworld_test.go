package gossip_test

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"testing"
	"time"
)

// The simulator runs whole clusters of machines in one goroutine and in virtual time.
// Everything that happens is an event in one queue, and all randomness comes from one seed.
// A run that failed can therefore be repeated exactly, by
//
//	go test ./internal/gossip -run Sim -seed N -nodes M -v
//
// simnet_test.go has the network, simprocess_test.go what surrounds a machine in a real
// node, and siminvariants_test.go what must hold.
var (
	seedFlag   = flag.Uint64("seed", 0, "simulate only the chaos run of this seed")
	nodesFlag  = flag.Int("nodes", 0, "how many nodes the run of -seed, or the scenario, has; 0: as the seed says")
	longFlag   = flag.Bool("long", false, "simulate hundreds of chaos runs, and scenarios of up to 1,000 nodes")
	mixedFlag  = flag.Bool("mixed", false, "with -nodes: in the scenario not all nodes can be dialed")
	eventsFlag = flag.Bool("events", false, "with -seed: log every event that machines report")
)

// world is a simulated cluster with its network and its clock.
type world struct {
	now           time.Duration
	rng           *rand.Rand
	queue         eventQueue
	net           network
	hosts         []*host
	byURL         map[string]*host
	oracle        oracle
	wire          wireMode
	replicas      bool          // snapshots are real catalogs, whose functions the nodes share
	metadataBytes int           // size of a catalog, roughly
	tombstoneTTL  time.Duration // 0 for the default
	maxMembers    int           // 0 for the default
	cores         cores         // cores that all processes share; none: everything takes no time
	slow          int           // how many times slower than real cores they are
	prompt        bool          // timers run before work that waits for its turn
	load          time.Duration // how long a process waits for its turn at most; 1 wait of 500 is longer
	traces        func(format string, args ...any)

	started int // how many processes were started
}

// wireMode says how messages travel.
type wireMode struct {
	encoded bool          // messages travel as frames, which the receiver decodes; otherwise they are copied
	loss    float64       // share of lost messages: far worse than TCP, which loses none
	twice   float64       // share of messages that arrive twice
	late    time.Duration // messages overtake each other by up to this
}

func newWorld(seed uint64) *world {
	w := &world{
		rng:           rand.New(rand.NewPCG(seed, 0x6d70726567)),
		byURL:         make(map[string]*host),
		metadataBytes: 300,
		slow:          1,
	}
	w.net.init(w, seed)
	w.oracle.init(w)
	return w
}

// after runs fn when d has passed.
func (w *world) after(d time.Duration, fn func()) { w.at(w.now+d, fn) }

// at runs fn at a time. Functions with the same time run in the order of the calls.
func (w *world) at(t time.Duration, fn func()) {
	w.checkQueue("events", len(w.queue.heap))
	w.queue.push(max(t, w.now), fn)
}

// checkQueue panics if a queue is far longer than a correct protocol needs, which is about ten entries for each
// pair of nodes at 40 nodes and two at 150. A bug that multiplies messages would otherwise use up the machine's
// memory before any invariant is checked.
func (w *world) checkQueue(entries string, length int) {
	nodes := len(w.hosts)
	if length >= 200_000+10*nodes*nodes {
		panic(fmt.Sprintf("seed %d, %d nodes: %d %s are queued at %v; messages or timers are multiplying",
			w.net.seed, nodes, length, entries, w.now))
	}
}

func TestSimQueueIsBounded(t *testing.T) {
	defer func() {
		const want = "seed 7, 0 nodes: 200000 events are queued at 18ms; messages or timers are multiplying"
		got := recover()
		if got != want {
			t.Errorf("got the panic %v, want %q", got, want)
		}
	}()
	w := newWorld(7)
	var double func()
	double = func() {
		w.after(time.Millisecond, double)
		w.after(time.Millisecond, double)
	}
	w.after(time.Millisecond, double)
	w.run(20 * time.Millisecond)
}

// run lets d pass.
func (w *world) run(d time.Duration) {
	end := w.now + d
	for len(w.queue.heap) > 0 && w.queue.heap[0].at <= end {
		e := w.queue.pop()
		w.now = e.at
		e.fn()
	}
	w.now = end
}

// never is what until returns if its condition did not become true.
const never = time.Duration(-1)

// until lets time pass until a condition is true, and checks it after each step. It
// returns how long that took, or never.
func (w *world) until(limit, step time.Duration, ok func() bool) time.Duration {
	begin := w.now
	for {
		if ok() {
			return w.now - begin
		}
		if w.now-begin >= limit {
			return never
		}
		w.run(step)
	}
}

// randDuration returns a random time below d.
func (w *world) randDuration(d time.Duration) time.Duration {
	if d <= 0 {
		return 0
	}
	return time.Duration(w.rng.Int64N(int64(d)))
}

func (w *world) trace(format string, args ...any) {
	if w.traces != nil {
		w.traces("%v "+format, append([]any{w.now.Round(time.Microsecond)}, args...)...)
	}
}

// live returns the processes that run, in the order of their hosts.
func (w *world) live() []*process {
	var out []*process
	for _, h := range w.hosts {
		if h.process != nil && !h.process.frozen {
			out = append(out, h.process)
		}
	}
	return out
}

// event is something that happens.
type event struct {
	at  time.Duration
	seq uint64
	fn  func()
}

func (e *event) before(o *event) bool { return e.at < o.at || e.at == o.at && e.seq < o.seq }

// eventQueue is a heap in which a node has four children: events are many and cheap,
// and the depth of the heap is what costs.
type eventQueue struct {
	heap []event
	seq  uint64
}

func (q *eventQueue) push(at time.Duration, fn func()) {
	q.seq++
	e := event{at, q.seq, fn}
	q.heap = append(q.heap, e)
	i := len(q.heap) - 1
	for i > 0 {
		parent := (i - 1) / 4
		if q.heap[parent].before(&e) {
			break
		}
		q.heap[i] = q.heap[parent]
		i = parent
	}
	q.heap[i] = e
}

func (q *eventQueue) pop() event {
	first := q.heap[0]
	n := len(q.heap) - 1
	e := q.heap[n]
	q.heap[n] = event{} // releases what its function holds
	q.heap = q.heap[:n]
	if n == 0 {
		return first
	}
	i := 0
	for {
		least := 4*i + 1
		if least >= n {
			break
		}
		for c := least + 1; c < min(4*i+5, n); c++ {
			if q.heap[c].before(&q.heap[least]) {
				least = c
			}
		}
		if e.before(&q.heap[least]) {
			break
		}
		q.heap[i] = q.heap[least]
		i = least
	}
	q.heap[i] = e
	return first
}

// mix hashes two numbers.
func mix(a, b uint64) uint64 {
	x := a ^ b*0x9e3779b97f4a7c15
	x = (x ^ x>>32) * 0xd6e8feb86659fd93
	x = (x ^ x>>32) * 0xd6e8feb86659fd93
	return x ^ x>>32
}

// formatDuration returns a time as it is printed in a table.
func formatDuration(d time.Duration) string {
	if d == never {
		return "NEVER"
	}
	return fmt.Sprint(d.Round(time.Millisecond))
}
