//go:build unix

package growth

import (
	"flag"
	"fmt"
	"log/slog"
	"runtime"
	"runtime/debug"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/internal/testkit"
	"github.com/mpreg/mpreg/mpregtest"
)

var sizes = flag.String("nodes", "5", "the comma-separated sizes of the clusters; 200 nodes need 8 GB")

const (
	services  = 5
	functions = 200 // of each service
)

func TestMain(m *testing.M) { testkit.Main(m) }

func TestGrowth(t *testing.T) {
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(1))
	for size := range strings.SplitSeq(*sizes, ",") {
		n, err := strconv.Atoi(size)
		testkit.Must(t, err)
		synctest.Test(t, func(t *testing.T) { measure(t, n) })
	}
}

func measure(t *testing.T, n int) {
	c := start(t, n)
	defer func() {
		for _, node := range c.Nodes() {
			node.Freeze() // so that no node works to follow the end of the others
		}
		for _, node := range c.Nodes() {
			node.Kill()
		}
	}()
	report := func(what string, value float64) { t.Logf("%4d nodes: %-40s %9.2f", n, what, value) }
	testkit.Pass(15 * time.Second)
	report("idle CPU before any call, ms/s", idleCPU(10*time.Second)/float64(n))
	report("heap before any call, MB", heap()/1e6/float64(n))
	for i, node := range c.Nodes() {
		for k := range 4 * functions { // a node times only some of its fast calls
			_, err := node.Server().Client().Call(t.Context(), functionName((i+1)%services, k%functions), k)
			testkit.Must(t, err)
		}
	}
	testkit.Pass(6 * time.Second)
	report("idle CPU in the minute after calls, ms/s", idleCPU(time.Minute)/float64(n))
	report("heap, MB", heap()/1e6/float64(n))
	ui := viewer{t: t, client: c.Node(0).Server().Client()}
	report("first refresh of the UI, MB", ui.refresh()/1e6)
	report("later refreshes, MB", ui.refresh()/1e6)
	testkit.Pass(time.Minute) // unused connections close
	report("idle CPU two minutes after calls, ms/s", idleCPU(20*time.Second)/float64(n))
	report("gossip to a newcomer, MB", rejoin(t, c.Node(n-1))/1e6)
}

func start(t *testing.T, n int) *mpregtest.Cluster {
	quiet := []mpreg.ServerOption{mpreg.WithLogger(slog.New(slog.DiscardHandler))}
	return mpregtest.NewCluster(t, n, mpregtest.NoWait(), mpregtest.Seeds(3),
		mpregtest.ServerOptions(func(int) []mpreg.ServerOption { return quiet }),
		mpregtest.Config(func(i int, cfg *mpreg.Config) { cfg.Resources = []string{fmt.Sprint("zone=", i%3)} }),
		mpregtest.Setup(func(i int, s *mpreg.Server) error {
			for k := range functions {
				doc := mpreg.Doc(fmt.Sprintf("Returns item %d of an order, with its price and its delivery state.", k))
				s.MustRegister(functionName(i%services, k), mpreg.Func(func(n int) int { return n }, doc))
			}
			return nil
		}))
}

// rejoin replaces a node with a new process, and returns the bytes of gossip that this receives in its first 2 s.
func rejoin(t *testing.T, node *mpregtest.Node) float64 {
	want := node.Server().Status().Members.Alive
	testkit.Must(t, node.Stop())
	node.Restart()
	testkit.Pass(2 * time.Second)
	status := node.Server().Status()
	if status.Members.Alive != want {
		t.Fatalf("the newcomer has the catalogs of %d nodes, want %d", status.Members.Alive, want)
	}
	return float64(status.GossipBytes.In)
}

func functionName(service, i int) string {
	return fmt.Sprintf("shop.service%d.v1.Orders%d/GetItem%d", service, i/20, i)
}

// idleCPU returns the milliseconds of CPU time that the process uses per second of fake time. It excludes garbage
// collection, which would scan the heaps of all nodes at once.
func idleCPU(span time.Duration) float64 {
	const step = 10 * time.Second
	defer debug.SetGCPercent(debug.SetGCPercent(-1))
	var used time.Duration
	for range span / step {
		runtime.GC()
		before := cpuTime()
		testkit.Pass(step)
		used += cpuTime() - before
	}
	return 1000 * used.Seconds() / span.Seconds()
}

func cpuTime() time.Duration {
	var usage syscall.Rusage
	_ = syscall.Getrusage(syscall.RUSAGE_SELF, &usage) // it cannot fail with these arguments
	return time.Duration(usage.Utime.Nano() + usage.Stime.Nano())
}

func heap() float64 {
	runtime.GC()
	var stats runtime.MemStats
	runtime.ReadMemStats(&stats)
	return float64(stats.HeapAlloc)
}

// A viewer makes the calls that page/files/watch.mjs makes.
type viewer struct {
	t        *testing.T
	client   *mpreg.Client
	catalogs []string // nil before the first refresh
}

// refresh returns the bytes of the results.
func (v *viewer) refresh() (size float64) {
	const askedNodes = 51
	call := func(c *mpreg.Client, function string, args ...any) mpreg.Value {
		result, err := c.Call(v.t.Context(), function, args...)
		testkit.Must(v.t, err)
		size += float64(len(result.Bytes()))
		return result
	}
	var members []struct{ ID, Catalog string }
	known := mpreg.Header("mpreg.call.catalogs", strings.Join(v.catalogs, ","))
	testkit.Must(v.t, call(v.client.With(known), "mpreg.peers").Decode(&members))
	for _, m := range members[:min(len(members), askedNodes)] {
		node := v.client.With(mpreg.OnNode(m.ID))
		if v.catalogs != nil {
			node = node.With(mpreg.Header("mpreg.call.idle", "omit"))
		}
		call(node, "mpreg.status")
		call(node, "mpreg.activity", mpreg.Kwargs{"detail": true})
	}
	for _, m := range members {
		if !slices.Contains(v.catalogs, m.Catalog) {
			v.catalogs = append(v.catalogs, m.Catalog)
		}
	}
	return size
}
