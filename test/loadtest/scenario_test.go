package loadtest_test

import (
	"context"
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"github.com/mpreg/mpreg"
)

const (
	rate       = 50               // the victim's calls per second
	warmUp     = 10 * time.Second // before the trouble starts
	settle     = 20 * time.Second // for noticing it
	window     = 30 * time.Second // is scored; then the trouble ends
	healWithin = 40 * time.Second
	forever    = time.Hour
)

// A kind is a neighbor, a fault or an uneven cluster.
type kind struct {
	name   string
	takes  int                          // providers that the victim cannot count on; for a fault, the first nodes
	fits   func(s *scenario) bool       // nil if it suits every victim
	start  func(w *world)               // must not block
	effect func(w *world, c call) error // precedes each call of the victim's functions during the trouble

	adjust func(s *scenario)                     // changes a scenario that fits; may be nil
	judge  func(s *scenario, got score) []string // replaces the comparison with a baseline; may be nil

	uneven *unevenness // if not nil, the kind is a healthy cluster, and no other field but the name applies
}

func unlimited(s *scenario) bool  { return !s.Limited } // otherwise the neighbor would take the victim's slots
func hasWorkers(s *scenario) bool { return s.Workers }

var neighbors = []kind{
	{name: "idle streams", start: func(w *world) {
		for i := range 20 * w.Coordinators {
			w.running.Go(func() {
				for range w.entries[i%w.Coordinators].other.Stream(w.trouble, "watch") {
				}
			})
		}
	}},
	{name: "long polls", start: func(w *world) {
		w.neighbor(5, func(e *entry, _ job) { _, _ = e.other.Call(w.trouble, "poll", 20*time.Second) })
	}},
	{name: "fan-out", start: func(w *world) {
		w.neighbor(0.1, func(e *entry, _ job) {
			r := mpreg.NewRequest()
			r.Add("batch", r.Add("echo", slices.Repeat([]time.Duration{time.Second / 2}, 60)).Each())
			_, _ = e.other.Do(w.trouble, r)
		})
	}},
	{name: "other function overloaded", start: func(w *world) {
		w.neighbor(20, func(e *entry, _ job) { _, _ = e.other.Call(w.trouble, "batch", 4*time.Second) })
	}},
	// The remaining neighbors call the victim's functions, but use none of the cores, except for the hot key.
	{name: "long calls", fits: unlimited, start: func(w *world) { w.intrude(2, job{Wait: 8 * time.Second}) }},
	{name: "large results", start: func(w *world) { w.intrude(0.2, job{Wait: 15 * time.Second, Size: 256 << 10}) },
		fits: func(s *scenario) bool { return unlimited(s) && s.Remote && s.Coordinators == 1 && s.Style != "stream" }},
	{name: "canceling callers", fits: unlimited, start: func(w *world) { w.intrude(10, job{Wait: forever, Cancel: 2 * w.Service}) }},
	{name: "denied caller", start: func(w *world) { w.intrude(80, job{Input: "denied"}) },
		fits: func(s *scenario) bool { return s.Nodes-s.Coordinators < s.Zone }}, // it enters at a provider
	{name: "bad input", start: func(w *world) { w.intrude(10, job{Input: "bad"}) },
		effect: func(_ *world, c call) error { return failIf(c.Input == "bad") }},
	{name: "one key panics", start: func(w *world) { w.intrude(10, job{Input: "fatal", Key: "fatal"}) },
		effect: func(_ *world, c call) error { return panicIf(c.Input == "fatal") }},
	{name: "short timeouts", fits: unlimited, start: func(w *world) { w.intrude(10, job{Wait: forever, Timeout: w.Service / 4}) }},
	{name: "rate-limited tenant", start: func(w *world) { w.intrude(20, job{Input: "limited"}) }},
	{name: "bursts of bad input", start: func(w *world) {
		w.neighbor(0.2, func(e *entry, j job) {
			for range 50 {
				w.running.Go(func() { _, _ = w.route(w.trouble, e, e.other, job{Function: j.Function, Key: j.Key, Input: "burst"}) })
			}
		})
	}, fits: unlimited, effect: func(_ *world, c call) error { return failIf(c.Input == "burst") }},
	{name: "hot key", takes: 1, // it uses half of one provider
		fits:  func(s *scenario) bool { return s.Style != "prefer" },
		start: func(w *world) { w.intrude(float64(w.Cores)/2/w.Service.Seconds(), job{Work: w.Service, Key: "hot"}) }},
}

var faults = []kind{
	{name: "one function fails", takes: 1, effect: func(_ *world, c call) error { return failIf(c.node == 0 && c.Function == "f0") }},
	{name: "all functions fail", takes: 1, effect: func(_ *world, c call) error { return failIf(c.node == 0) }},
	{name: "20x slow", takes: 1, effect: func(w *world, c call) error { return w.delayIf(c, c.node == 0, 19*c.Work) }},
	{name: "hangs", takes: 1, fits: func(s *scenario) bool { return s.Timeout > 0 },
		effect: func(w *world, c call) error { return w.delayIf(c, c.node == 0, forever) }},
	{name: "hangs, no deadline", takes: 1, fits: func(s *scenario) bool { return s.Timeout == 0 },
		effect: func(w *world, c call) error { return w.delayIf(c, c.node == 0, forever) }},
	{name: "pauses", takes: 1, fits: func(s *scenario) bool { return s.Coordinators < s.Nodes }, start: func(w *world) {
		w.running.Go(func() {
			for sleep(w.trouble, time.Second) == nil {
				w.cluster.Node(0).Freeze()
				_ = sleep(w.trouble, 2*time.Second)
				w.cluster.Node(0).Thaw()
			}
		})
	}},
	{name: "one worker fails", takes: 1, fits: hasWorkers,
		effect: func(_ *world, c call) error { return failIf(c.node == 0 && c.worker == 0) }},
	{name: "one worker hangs", takes: 1, fits: hasWorkers,
		effect: func(w *world, c call) error { return w.delayIf(c, c.node == 0 && c.worker == 0, forever) }},
	{name: "cold new node", takes: 1, // it arrives when the window opens, and first loads for 3 s
		effect: func(w *world, c call) error { return w.delayIf(c, c.node == 0, warmUp+settle+3*time.Second-w.now()) }},
	{name: "panics", takes: 1, fits: func(s *scenario) bool { return !s.Workers },
		effect: func(_ *world, c call) error { return panicIf(c.node == 0) }},
	{name: "half of the calls fail", takes: 1, effect: func(_ *world, c call) error { return failIf(c.node == 0 && rand.IntN(2) == 0) }},
	{name: "6x slow", takes: 1, effect: func(w *world, c call) error { return w.delayIf(c, c.node == 0, 5*c.Work) }},
	{name: "two nodes fail", takes: 2, effect: func(_ *world, c call) error { return failIf(c.node < 2) }},
	{name: "most nodes hang", takes: 3, fits: func(s *scenario) bool { return s.Timeout > 0 && s.Providers == 5 && s.Coordinators < 10 },
		effect: func(w *world, c call) error { return w.delayIf(c, c.node < 3, forever) }},
	{name: "zone fails", takes: 2, fits: func(s *scenario) bool { return s.Style == "prefer" && s.Zone == 2 },
		effect: func(w *world, c call) error { return failIf(c.node < w.Zone) }},
	{name: "outage has just ended", // on all nodes
		effect: func(w *world, _ call) error { return failIf(w.now() < warmUp+settle-time.Second) }},
	{name: "entry node cut off", // from the other nodes, but not from its clients
		fits: func(s *scenario) bool { return s.Remote && s.Nodes > s.Providers && s.Style != "nested" },
		start: func(w *world) {
			w.cluster.Partition([]int{w.Nodes - 1})
			context.AfterFunc(w.trouble, w.cluster.Heal)
		}},
}

// Overloads come alone, and score the queue of a function with MaxConcurrent.
var overloads = []kind{
	{name: "overloaded victim", fits: hasOneQueue,
		adjust: func(s *scenario) { s.Timeout = 4 * s.Service },
		start: func(w *world) {
			w.arrivals(w.trouble, 2*w.capacity(), func(e *entry, j job) {
				j.Timeout = when(rand.IntN(50) == 0, time.Minute)
				w.running.Go(func() { w.measure(w.trouble, e, j) })
			})
		},
		judge: func(s *scenario, got score) []string {
			possible := int(s.capacity() * window.Seconds())
			return []string{when(len(got.took) < possible*3/4, fmt.Sprintf("%d of a possible %d succeeded; ", len(got.took), possible))}
		}},
	{name: "greedy caller", fits: func(s *scenario) bool { return hasOneQueue(s) && s.Coordinators == 1 },
		adjust: func(s *scenario) { s.Cores *= 2 }, // the victim needs less than its half
		start:  func(w *world) { w.intrude(1.5*w.capacity(), job{Work: w.Service}) },
		judge: func(_ *scenario, got score) []string {
			return []string{when(len(got.failures) > len(got.took)/20, got.describeFailures())}
		}},
}

func hasOneQueue(s *scenario) bool {
	return s.Limited && !s.Closed && s.Functions == 1 && s.Style != "graph" && s.Style != "nested"
}

// capacity returns how many of the victim's calls all providers can serve per second.
func (s *scenario) capacity() float64 { return float64(s.Providers*s.Cores) / s.Service.Seconds() }

// Without any trouble, the baseline is the reference balancer.
var kinds = slices.Concat([]kind{{name: "none"}}, neighbors, faults, overloads, unevenClusters)

// A scenario's first nodes are the providers, and its last nodes the coordinators. The two may overlap.
type scenario struct {
	victim
	fleet fleet // replaces the victim in an uneven cluster
	seed  uint64
	kinds []kind
	fault bool // the first kind is one
}

type victim struct {
	Style, Spread                             string
	Service, Timeout                          time.Duration
	Nodes, Providers, Coordinators, Functions int
	Zone, Shared                              int  // how many providers are preferred, and have the neighbors' own functions
	Cores                                     int  // of a provider, for all of the victim's functions
	Limited, Closed                           bool // MaxConcurrent is set; 64 callers each wait for their call
	Workers, Remote                           bool // JSON workers provide; the client has URLs and is not Server.Client
}

// generate takes each kind in turn, and adds a neighbor to it in every other round.
func generate(seed uint64) *scenario {
	r, i := rand.New(rand.NewPCG(seed, 0)), int(seed)%len(kinds)
	if u := kinds[i].uneven; u != nil {
		return &scenario{seed: seed, kinds: kinds[i : i+1], fleet: generateFleet(seed, u)}
	}
	s := &scenario{seed: seed, kinds: []kind{kinds[i]}, fault: i > len(neighbors) && kinds[i].judge == nil}
	for int(seed)/len(kinds)%2 == 1 && i > 0 && kinds[i].judge == nil && len(s.kinds) == 1 {
		if k := oneOf(r, neighbors...); !s.has(k.name) {
			s.kinds = append(s.kinds, k)
		}
	}
	for attempt := 0; ; attempt++ {
		if attempt == 1000 { // no victim suits both kinds
			s.kinds = s.kinds[:1]
		}
		s.Style = oneOf(r, "plain", "plain", "key", "prefer", "nested", "graph", "stream")
		s.Spread = oneOf(r, "constant", "exponential", "bimodal")
		s.Service = time.Duration(oneOf(r, 40, 120, 300)) * time.Millisecond
		s.Timeout = oneOf(r, 0, time.Second+20*s.Service)
		s.Providers, s.Coordinators, s.Functions = 3+r.IntN(4), oneOf(r, 1, 1, 3, 10), oneOf(r, 1, 1, 5, 40)
		s.Nodes = oneOf(r, max(s.Providers, s.Coordinators), min(s.Providers+s.Coordinators, 12))
		s.Zone, s.Shared = s.Providers-when(s.Style == "prefer", 1+r.IntN(s.Providers-1)), 1+r.IntN(s.Providers-1)
		s.Limited, s.Closed, s.Remote = r.IntN(2) == 0, r.IntN(3) == 0, r.IntN(2) == 0
		s.Workers = r.IntN(4) == 0 && s.Style != "stream"
		taken, fits := 0, true
		for _, k := range s.kinds {
			taken, fits = taken+k.takes, fits && (k.fits == nil || k.fits(s))
		}
		// A key stays with a failing or busy provider by design (routing.md).
		if fits && s.Providers-taken >= 2 && (taken == 0 || s.Style != "key") {
			s.Cores = int(math.Ceil(rate * s.Service.Seconds() / 0.6 / float64(max(s.Zone-taken, 1)))) // at most 60% busy
			s.Cores = max(s.Cores+when(s.Workers, s.Cores%2), 2)
			if adjust := s.kinds[0].adjust; adjust != nil {
				adjust(s)
			}
			return s
		}
	}
}

func (s *scenario) has(name string) bool {
	return slices.ContainsFunc(s.kinds, func(k kind) bool { return strings.Contains(k.name, name) })
}
