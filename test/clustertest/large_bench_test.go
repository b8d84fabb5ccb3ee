//go:build unix

package clustertest_test

import (
	"fmt"
	"runtime"
	"runtime/metrics"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/internal/testkit"
	"github.com/mpreg/mpreg/mpregtest"
)

// BenchmarkLargeGraph runs graphs whose results together are much larger than what a node may hold of
// them in memory. Besides the time it measures the CPU time and the peak of the heap, for all nodes
// together, and the bytes between nodes. All settings have their defaults.
func BenchmarkLargeGraph(b *testing.B) {
	const kB, mB = 1000, 1000 * 1000
	for _, row := range []struct {
		name  string
		nodes []int
		graph func(r *mpreg.Request) (last *mpreg.Command, want int)
	}{
		{"map-reduce of 1,000 × 0.5 MB", []int{1, 3}, mapReduce(1000, 500*kB)},
		{"map-reduce of 3,000 × 0.5 MB", []int{1, 3}, mapReduce(3000, 500*kB)},
		{"30 filters over 10 MB", []int{1, 3}, filters(30, 10*mB)},
		{"30 uses of 50 MB", []int{1, 3}, shared(30, 50*mB)},
		{"50 uses of 2 MB", []int{3}, shared(50, 2*mB)},
		{"tree over 1,000 × 0.5 MB", []int{1, 3}, tree(1000, 500*kB)},
		{"shuffle of 40 × 40 × 0.1 MB", []int{1, 3}, shuffle(40, 100*kB)},
		{"map over 10,000 numbers", []int{3}, mapOver(10_000)},
		{"map over 100,000 numbers", []int{3}, mapOver(100_000)},
	} {
		for _, nodes := range row.nodes {
			b.Run(fmt.Sprintf("%s/nodes=%d", row.name, nodes), func(b *testing.B) {
				c := largeGraphs(b, nodes)
				c.WaitConverged()
				runtime.GC()
				peak := watchHeap()
				before, spent := between(c), cpuTime(b)
				for b.Loop() {
					r := mpreg.NewRequest()
					last, want := row.graph(r)
					response, err := c.Node(0).Client().Do(b.Context(), r)
					if err != nil {
						b.Fatal(err)
					}
					if got, err := mpreg.Get[int](response, last); err != nil || got != want {
						b.Fatalf("got %d, %v, want %d", got, err, want)
					}
				}
				b.ReportMetric((cpuTime(b)-spent).Seconds()/float64(b.N), "cpu-s/op")
				b.ReportMetric(float64(peak())/mB, "peak-MB")
				b.ReportMetric(float64(between(c)-before)/mB/float64(b.N), "moved-MB/op")
			})
		}
	}
}

// largeGraphs returns a cluster all of whose nodes offer the functions of the graphs. Only "source" and
// "use" are at different nodes, if there are several: what the one returns has to travel to the other.
func largeGraphs(b *testing.B, nodes int) *mpregtest.Cluster {
	b.Helper()
	return mpregtest.NewCluster(b, nodes, quietNodes(),
		mpregtest.Setup(func(i int, s *mpreg.Server) error {
			load, length := func(size int) string { return strings.Repeat("a", size) }, func(data string) int { return len(data) }
			if i == nodes-1 {
				s.MustRegister("source", load)
			}
			if i < nodes-1 || nodes == 1 {
				s.MustRegister("use", length)
			}
			if i > 0 { // the first node coordinates, so every element is forwarded
				s.MustRegister("increment", func(x int) int { return x + 1 })
			}
			s.MustRegister("numbers", numbers)
			s.MustRegister("total", func(list []int) int { return len(list) + list[len(list)-1] })
			s.MustRegister("split", split)
			s.MustRegister("load", load)
			s.MustRegister("filter", func(data string) string { return data[1:] + data[:1] })
			s.MustRegister("length", length)
			s.MustRegister("merge", func(a, b string) string { return a[:len(a)/2] + b[len(b)/2:] })
			s.MustRegister("parts", func(n, size int) []string { return slices.Repeat([]string{strings.Repeat("a", size)}, n) })
			s.MustRegister("lengths", func(parts ...string) int { return len(strings.Join(parts, "")) })
			s.MustRegister("sum", func(numbers ...int) (sum int) {
				for _, n := range numbers {
					sum += n
				}
				return sum
			})
			return nil
		}))
}

// mapOver lists n numbers, calls a function for each, and merges the results.
func mapOver(n int) func(*mpreg.Request) (*mpreg.Command, int) {
	return func(r *mpreg.Request) (*mpreg.Command, int) {
		return r.Add("total", r.Add("increment", r.Add("numbers", n).Each())), 2 * n
	}
}

func mapReduce(parts, size int) func(*mpreg.Request) (*mpreg.Command, int) {
	return func(r *mpreg.Request) (*mpreg.Command, int) {
		lengths := make([]any, parts)
		for i := range lengths {
			lengths[i] = r.Add("length", r.Add("load", size))
		}
		return r.Add("sum", lengths...), parts * size
	}
}

func filters(n, size int) func(*mpreg.Request) (*mpreg.Command, int) {
	return func(r *mpreg.Request) (*mpreg.Command, int) {
		image := r.Add("load", size)
		for range n {
			image = r.Add("filter", image)
		}
		return r.Add("length", image), size
	}
}

func shared(uses, size int) func(*mpreg.Request) (*mpreg.Command, int) {
	return func(r *mpreg.Request) (*mpreg.Command, int) {
		data, lengths := r.Add("source", size), make([]any, uses)
		for i := range lengths {
			lengths[i] = r.Add("use", data)
		}
		return r.Add("sum", lengths...), uses * size
	}
}

// tree merges parts two by two, until one of the same size is left.
func tree(parts, size int) func(*mpreg.Request) (*mpreg.Command, int) {
	return func(r *mpreg.Request) (*mpreg.Command, int) {
		var left []*mpreg.Command
		for range parts {
			left = append(left, r.Add("load", size))
		}
		for len(left) > 1 {
			left = append(left[2:], r.Add("merge", left[0], left[1]))
		}
		return r.Add("length", left[0]), size
	}
}

// shuffle has n commands make n parts each, and n others use one part of each of them.
func shuffle(n, size int) func(*mpreg.Request) (*mpreg.Command, int) {
	return func(r *mpreg.Request) (*mpreg.Command, int) {
		made, lengths := make([]*mpreg.Command, n), make([]any, n)
		for i := range made {
			made[i] = r.Add("parts", n, size)
		}
		for k := range lengths {
			parts := make([]any, n)
			for i := range parts {
				parts[i] = made[i].Field(k)
			}
			lengths[k] = r.Add("lengths", parts...)
		}
		return r.Add("sum", lengths...), n * n * size
	}
}

// between returns how many bytes the nodes have sent each other.
func between(c *mpregtest.Cluster) (n int64) {
	for from := range c.Nodes() {
		for to := range c.Nodes() {
			n += c.Bytes(from, to)
		}
	}
	return n
}

// cpuTime returns the CPU time of this process.
func cpuTime(b *testing.B) time.Duration {
	var u syscall.Rusage
	testkit.Must(b, syscall.Getrusage(syscall.RUSAGE_SELF, &u))
	return time.Duration(u.Utime.Nano() + u.Stime.Nano())
}

// watchHeap looks at the heap every few milliseconds, until the returned function is called, which
// returns the most that objects took, dead ones included.
func watchHeap() (peak func() uint64) {
	stop, most := make(chan struct{}), make(chan uint64)
	go func() {
		heap := []metrics.Sample{{Name: "/memory/classes/heap/objects:bytes"}}
		for highest := uint64(0); ; {
			metrics.Read(heap)
			highest = max(highest, heap[0].Value.Uint64())
			select {
			case <-time.After(5 * time.Millisecond):
			case <-stop:
				most <- highest
				return
			}
		}
	}()
	return func() uint64 { close(stop); return <-most }
}
