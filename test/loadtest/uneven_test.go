package loadtest_test

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/internal/testkit"
	"github.com/mpreg/mpreg/mpregtest"
)

// This file is the scoreboard's other side: clusters in which nothing is broken, but the replicas differ. Routing must
// lose no more calls there than round robin, give no replica more than maxShare times its even share, and warm all caches.

const (
	maxShare = 3
	peak     = 4 * time.Second // follows the window if there are caches
)

// An unevenness says how the first replicas differ from the others, once the warm-up is over.
type unevenness struct {
	instant  bool // the first responds at once
	lenient  bool // the first accepts bad input
	badInput bool // some calls get an error from the application
	slower   bool // they have slower hardware
	added    bool // they start then, with empty caches
	flushed  bool // they lose their caches
	fewSlots bool // they have one slot
}

func (u *unevenness) hasCaches() bool { return u.added || u.flushed }

var unevenClusters = []kind{
	{name: "healthy: instant replica", uneven: &unevenness{instant: true}},
	{name: "healthy: lenient replica", uneven: &unevenness{lenient: true, badInput: true}},
	{name: "healthy: bad input", uneven: &unevenness{badInput: true}},
	{name: "healthy: slower hardware", uneven: &unevenness{slower: true}},
	{name: "healthy: added caches", uneven: &unevenness{added: true}},
	{name: "healthy: flushed caches", uneven: &unevenness{flushed: true}},
	{name: "healthy: few slots", uneven: &unevenness{fewSlots: true}},
}

// A fleet is the replicas of one function, and the nodes that call them.
type fleet struct {
	Layout                            string // "nodes", "a worker per node" or "workers of one node"
	Replicas, Different, Coordinators int
	Slots                             int
	Limited                           bool // the slots are a concurrency limit, and not only cores
	Varying                           bool // durations are exponential
	Service                           time.Duration
	Slowdown, BadPercent              int
}

func generateFleet(seed uint64, u *unevenness) fleet {
	r := rand.New(rand.NewPCG(seed, 0))
	f := fleet{
		Layout:   oneOf(r, "nodes", "nodes", "a worker per node", "workers of one node"),
		Replicas: 2 + r.IntN(9), Coordinators: oneOf(r, 1, 1, 3), Slots: oneOf(r, 2, 4),
		Limited: r.IntN(2) == 0 || u.fewSlots, Varying: r.IntN(2) == 0,
		Slowdown: oneOf(r, 2, 4, 8), BadPercent: oneOf(r, 5, 20, 50),
	}
	f.Different = 1 + r.IntN(f.Replicas-1)

	// With an even share of the calls, the weakest replica is half busy.
	f.Service = time.Duration(f.Replicas*f.Slots) * time.Second / rate / 2
	switch {
	case u.slower:
		f.Service /= time.Duration(f.Slowdown)
	case u.hasCaches():
		f.Service /= missFactor
	case u.fewSlots:
		f.Service /= time.Duration(f.Slots)
	}
	return f
}

// A cache miss takes missFactor times as long as a hit.
const missFactor = 10

// A fleetRun is one run of a fleet, with mpreg's routing or with round robin.
type fleetRun struct {
	fleet
	*unevenness
	roundRobin bool
	cluster    *mpregtest.Cluster
	random     *rand.Rand

	mu      sync.Mutex
	changed bool  // the warm-up is over
	ran     []int // calls by replica
	lost    int
}

func (r *fleetRun) start(t *testing.T, replica int) {
	different := replica < r.Different
	slots := r.Slots
	if different && r.fewSlots {
		slots = 1
	}
	cores := make(chan struct{}, slots)
	cached := make(map[string]bool)
	serve := func(ctx context.Context, j job) (result, error) {
		r.mu.Lock()
		r.ran[replica]++
		first := r.changed && replica == 0
		switch differs := r.changed && different; {
		case first && r.instant:
			j.Work = 0
		case first && r.lenient:
			j.Input = ""
		case differs && r.slower:
			j.Work *= time.Duration(r.Slowdown)
		case differs && r.hasCaches() && !cached[j.Key]:
			cached[j.Key] = true
			j.Work *= missFactor
		}
		r.mu.Unlock()
		cores <- struct{}{}
		defer func() { <-cores }()
		_ = sleep(ctx, j.Work)
		return result{}, failIf(j.Input == "bad")
	}
	limit := when(r.Limited, slots)
	switch r.Layout {
	case "nodes":
		r.cluster.Node(r.Coordinators+replica).Server().MustRegister("f0", mpreg.Func(serve, mpreg.MaxConcurrent(limit)))
	case "a worker per node":
		connectWorker(t, r.cluster, r.Coordinators+replica, 1, limit, serve)
	default:
		connectWorker(t, r.cluster, r.Coordinators, 1, limit, serve)
	}
}

// call makes calls at random times, and returns how many of them each replica has run.
func (r *fleetRun) call(t *testing.T, perSecond float64, d time.Duration) (ran []int) {
	var calls sync.WaitGroup
	items := 400 / r.Replicas // with its even share, a replica is warm in about half a minute
	for n, end := 0, time.Now().Add(d); time.Now().Before(end); n++ {
		j := job{Work: r.Service, Key: fmt.Sprint(r.random.IntN(items))}
		j.Input = when(r.badInput && r.random.IntN(100) < r.BadPercent, "bad")
		if r.Varying {
			j.Work = time.Duration(min(r.random.ExpFloat64(), 6) * float64(j.Work))
		}
		client := r.cluster.Node(r.random.IntN(r.Coordinators)).Server().Client().With(mpreg.Timeout(5 * time.Second))
		if r.roundRobin && r.changed {
			client = client.With(mpreg.OnNode(r.cluster.Node(r.Coordinators + n%r.Replicas).Name()))
		}
		calls.Go(func() {
			_, err := client.Call(t.Context(), "f0", j)
			r.mu.Lock()
			defer r.mu.Unlock()
			r.lost += when(r.changed && err != nil && !strings.Contains(err.Error(), "query failed"), 1)
		})
		testkit.Pass(time.Duration(r.random.ExpFloat64() / perSecond * float64(time.Second)))
	}
	calls.Wait()
	r.mu.Lock()
	defer r.mu.Unlock()
	ran = slices.Clone(r.ran)
	clear(r.ran)
	return ran
}

// runFleet returns the calls that each replica has run during the window, and the number lost since the warm-up.
func runFleet(t *testing.T, s *scenario, roundRobin bool) (ran []int, lost int) {
	r := &fleetRun{fleet: s.fleet, unevenness: s.kinds[0].uneven, roundRobin: roundRobin, random: rand.New(rand.NewPCG(s.seed, 1))}
	r.ran = make([]int, r.Replicas)
	if roundRobin {
		r.Layout = "nodes" // a caller cannot name a worker
	}
	synctest.Test(t, func(t *testing.T) {
		nodes := r.Coordinators + max(when(r.Layout != "workers of one node", r.Replicas), 1)
		r.cluster = mpregtest.NewCluster(t, nodes, quietNodes, mpregtest.Latency(time.Millisecond/2))
		later := when(r.added, r.Different)
		for replica := later; replica < r.Replicas; replica++ {
			r.start(t, replica)
		}
		testkit.Pass(time.Second)
		r.call(t, rate, warmUp)
		for replica := range later {
			r.start(t, replica)
		}
		testkit.Pass(time.Second)
		r.mu.Lock()
		r.changed = true
		r.mu.Unlock()
		r.call(t, rate, settle)
		ran = r.call(t, rate, window)
		if r.hasCaches() {
			r.call(t, rate*missFactor, peak) // warm replicas are half busy
		}
	})
	return ran, r.lost
}

// unevenShortcomings returns a text for each column in which a healthy scenario falls short.
func unevenShortcomings(t *testing.T, s *scenario) []string {
	texts := make([]string, len(columns))
	report := func(column, format string, args ...any) {
		texts[slices.Index(columns, column)] = fmt.Sprintf(format, args...)
	}
	ran, lost := runFleet(t, s, false)
	if lost > 0 {
		if _, baseline := runFleet(t, s, true); lost > baseline {
			report("failed", "%d calls lost, and %d with round robin; ", lost, baseline)
		}
	}
	even := int(rate*window.Seconds()) / len(ran)
	if slices.Max(ran) > maxShare*even {
		report("moved", "the replicas ran %v calls; ", ran)
	}
	if s.kinds[0].uneven.added && slices.Min(ran) < even/maxShare {
		report("healing", "a new replica stays cold: they ran %v calls; ", ran)
	}
	return texts
}
