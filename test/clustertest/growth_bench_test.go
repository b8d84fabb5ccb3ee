//go:build unix

package clustertest_test

import (
	"fmt"
	"slices"
	"testing"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/mpregtest"
)

// BenchmarkGrowth measures what one more costs among few, ten times as many and a hundred times as many:
// one more command of a request, and one more function of a node.
func BenchmarkGrowth(b *testing.B) {
	for _, row := range []struct {
		name  string
		graph func(r *mpreg.Request, n int) (last *mpreg.Command, want int)
	}{
		{"elements of a list", elements},
		{"levels that are returned", levels},
	} {
		for _, n := range []int{90, 900, 9000} {
			b.Run(fmt.Sprintf("%s/%d", row.name, n), func(b *testing.B) {
				c := largeGraphs(b, 1)
				for b.Loop() {
					r := mpreg.NewRequest()
					last, want := row.graph(r, n)
					response, err := c.Client().Do(b.Context(), r)
					if err != nil {
						b.Fatal(err)
					}
					if got, err := mpreg.Get[int](response, last); err != nil || got != want {
						b.Fatalf("got %d, %v, want %d", got, err, want)
					}
				}
				b.ReportMetric(float64(b.Elapsed().Microseconds())/float64(b.N*n), "µs/command")
			})
		}
	}
	for _, n := range []int{300, 3000, 30000} {
		b.Run(fmt.Sprintf("functions of a node/%d", n), func(b *testing.B) { oneMoreFunction(b, n) })
	}
}

// elements is a request with a command for each part of a list.
func elements(r *mpreg.Request, n int) (*mpreg.Command, int) {
	all, lengths := r.Add("split", n), make([]any, n)
	for i := range lengths {
		lengths[i] = r.Add("length", all.Field(i))
	}
	return r.Add("sum", lengths...), n * len(part)
}

// levels is a chain that returns the result of each command.
func levels(r *mpreg.Request, n int) (*mpreg.Command, int) {
	r.ReturnIntermediate()
	last := r.Add("sum", 1)
	for range n - 1 {
		last = r.Add("sum", last, 1)
	}
	return last, n
}

// oneMoreFunction registers a function at a node that has many, and calls it through another node.
func oneMoreFunction(b *testing.B, n int) {
	one := func() int { return 1 }
	c := mpregtest.NewCluster(b, 2, quietNodes(), mpregtest.Setup(func(i int, s *mpreg.Server) error {
		for k := range n * i {
			s.MustRegister(fmt.Sprint("function", k), one)
		}
		return nil
	}))
	c.WaitConverged()
	for i := 0; b.Loop(); i++ {
		name := fmt.Sprint("one more", i)
		c.Node(1).Server().MustRegister(name, one)
		if _, err := c.Node(0).Client(mpreg.WaitForRoute()).Call(b.Context(), name); err != nil {
			b.Fatal(err)
		}
		c.Node(1).Server().Unregister(name)
	}
}

const part = "one part of a list, which has a hundred bytes or so, as most parts of lists have, or fewer than that"

func split(n int) []string { return slices.Repeat([]string{part}, n) }
