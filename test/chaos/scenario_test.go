package chaos_test

import (
	"fmt"
	"math/rand/v2"
	"time"
)

// scenario is everything that a seed fixes.
type scenario struct {
	seed      uint64
	nodes     int
	lasts     time.Duration
	latency   time.Duration
	drain     time.Duration
	hidden    int      // how many nodes, the last ones, no other node can dial
	memory    int64    // for leases, in bytes; further ones go to files
	leased    int64    // the largest result that is leased, in bytes; larger ones are sent
	keep      int64    // the size from which results stay where they are made; 0 is the default, -1 is never
	inFlight  int64    // for the bytes of all requests of a node; 0 is the default
	parallel  int      // how many commands of a request run at a time; 0 is the default
	kinds     []string // the kinds of faults
	functions []*function
	clients   []*caller
	calls     []*call
	faults    []fault
}

func newScenario(seed uint64) *scenario {
	r := rand.New(rand.NewPCG(seed, 0))
	s := &scenario{
		seed: seed, nodes: 3 + r.IntN(4), lasts: 20 * time.Second, latency: time.Duration(r.IntN(3)) * time.Millisecond,
		drain: []time.Duration{time.Second, 5 * time.Second, 30 * time.Second}[r.IntN(3)],
	}
	if *long {
		s.nodes, s.lasts = 3+r.IntN(10), 2*time.Minute
	}
	if r.IntN(4) == 0 {
		s.hidden = 1
	}
	s.memory = []int64{0, 300 << 10}[r.IntN(2)]
	s.leased = []int64{0, 0, 1 << 20}[r.IntN(3)]
	s.keep = []int64{0, 0, 1 << 10, -1}[r.IntN(4)]
	s.inFlight = []int64{0, 0, 2 << 20}[r.IntN(3)]
	s.parallel = []int{0, 0, 1, 2}[r.IntN(4)]
	rate := 8 // calls a second
	if *long {
		rate = 10 + r.IntN(30)
	}
	switch seed % 8 {
	case 0: // there are no faults
	case 1:
		s.kinds, s.drain = []string{"drain", "replace"}, 30*time.Second // longer than any call takes
	case 2:
		s.kinds = []string{"kill", "kill worker"}
	case 3:
		s.kinds = []string{"freeze", "partition", "cut", "stuck"}
	case 4:
		s.kinds = []string{"hang up", "withdraw", "replace", "kill worker"}
	default:
		s.kinds = []string{"kill", "drain", "freeze", "partition", "cut", "stuck", "hang up", "withdraw", "replace", "kill worker"}
	}
	s.functions = newFunctions(r, s.nodes)
	diversify(r, s.functions, s.nodes)
	for range 3 + r.IntN(3) {
		s.clients = append(s.clients, newCaller(r, s.nodes, s.hidden))
	}
	var urls []string
	for node := range s.nodes - s.hidden {
		urls = append(urls, "http://"+nodeName(node))
	}
	s.clients = append(s.clients, &caller{http: &httpCaller{urls: urls, steady: s.steady(), gentle: s.gentle()}})
	s.faults = newFaults(r, s)
	for i := range rate * int(s.lasts/time.Second) {
		s.calls = append(s.calls, s.newCall(r, fmt.Sprintf("r%d", i)))
	}
	return s
}

func (s *scenario) newCall(r *rand.Rand, id string) *call {
	c := &call{
		id: id, at: time.Duration(r.Int64N(int64(s.lasts))), client: r.IntN(len(s.clients)),
		graph:   newGraph(r, id, drawShape(r), s.functions, s.nodes),
		timeout: 100*time.Millisecond + time.Duration(r.Int64N(int64(15*time.Second))),
	}
	if r.IntN(12) == 0 {
		c.cancel = 1 + time.Duration(r.Int64N(int64(2*time.Second)))
	}
	if w := c.graph.commands[0].work; w.Inner > 0 { // some callers leave during the nested call
		switch during := w.Takes + 1 + time.Duration(r.Int64N(int64(w.Inner))); r.IntN(5) {
		case 0:
			c.timeout = during
		case 1:
			c.cancel = during
		}
	}
	c.options.traced, c.options.header = r.IntN(3) == 0, r.IntN(3) == 0
	c.options.idempotent = r.IntN(8) == 0
	c.options.wait = r.IntN(6) == 0
	c.options.events = r.IntN(6) == 0
	c.options.levels = r.IntN(6) == 0
	if r.IntN(6) == 0 {
		c.options.hedge = 1 + time.Duration(r.Int64N(int64(time.Second)))
	}
	if r.IntN(3) == 0 {
		c.options.leave = 1 + r.IntN(100)
	}
	if r.IntN(2) == 0 {
		c.options.dally = time.Duration(r.Int64N(int64(50 * time.Millisecond)))
	}
	return c
}
