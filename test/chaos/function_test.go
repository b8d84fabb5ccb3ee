package chaos_test

import (
	"context"
	"fmt"
	"math/rand/v2"

	"github.com/mpreg/mpreg"
)

// function is a function of the cluster: some nodes offer it, each with locs.
type function struct {
	name       string
	idempotent bool
	odd        string           // the node that registers it the other way: idempotent if the others do not; empty if none does
	keywords   bool             // it takes its inputs as a keyword argument
	streams    bool             // it takes no inputs, and returns a stream
	merges     bool             // it takes one input, a list of results, as a stream
	limited    bool             // only few calls run at a time, and few wait
	offers     map[int][]string // locs, by the indices of the nodes
	workers    map[int]bool     // the nodes where workers offer it instead of Go code
	params     params
	hang       *hang // nil if it works on every node
}

// newFunctions spreads functions over the nodes. There is at least one of each
// kind, on at least one node.
func newFunctions(r *rand.Rand, nodes int) []*function {
	var all []*function
	for i := range 8 + r.IntN(4) {
		f := &function{
			name: fmt.Sprintf("f%d", i), idempotent: i%2 == 0, keywords: i%8 == 2 || i%8 == 3, streams: i%8 >= 6,
			limited: i%8 == 4,
			offers:  make(map[int][]string),
		}
		for _, node := range r.Perm(nodes)[:1+r.IntN(nodes)] {
			f.offers[node] = pick(r, "cpu", "gpu", "data")
			if r.IntN(8) == 0 {
				f.odd = nodeName(node)
			}
		}
		all = append(all, f)
	}
	return all
}

// diversify varies the functions' parameters, and moves some of their offers to workers.
func diversify(r *rand.Rand, functions []*function, nodes int) {
	for _, f := range functions {
		if f.params = params(r.IntN(int(numParams))); f.params == noContext && !f.plain() {
			f.params = decoded
		}
		if f.params == noContext || r.IntN(2) == 0 {
			continue
		}
		f.workers = make(map[int]bool)
		for node := range nodes {
			if _, ok := f.offers[node]; ok && r.IntN(3) > 0 {
				f.workers[node] = true
			}
		}
	}
}

// pick returns some of the strings, perhaps none.
func pick(r *rand.Rand, of ...string) (some []string) {
	for _, s := range of {
		if r.IntN(3) == 0 {
			some = append(some, s)
		}
	}
	return some
}

// locs returns locs to call the function with: all locs of one of its offers,
// or some of them.
func (f *function) locs(r *rand.Rand, nodes int) []string {
	for _, node := range r.Perm(nodes) {
		if locs, ok := f.offers[node]; ok {
			return pick(r, locs...)
		}
	}
	return nil
}

func nodeName(index int) string { return fmt.Sprintf("node-%d", index) }

// idempotentAt reports whether a node says that the function may run twice.
func (f *function) idempotentAt(node string) bool { return f.idempotent != (node == f.odd) }

// tooOften reports whether a command ran on these nodes although it was called only so many times: for
// each call it may run once anywhere, or more often where it is idempotent.
func (f *function) tooOften(starts []string, calls int) bool {
	once := 0
	for _, node := range starts {
		if !f.idempotentAt(node) {
			once++
		}
	}
	return once > calls || once == calls && len(starts) > calls
}

// register registers the function on the node with this index, if that should
// offer it.
func (f *function) register(node int, s *mpreg.Server, l *ledger) error {
	return f.offer(node, s, l, s.Register)
}

// replace puts the function in the place of the one that the node has.
func (f *function) replace(node int, s *mpreg.Server, l *ledger) error {
	return f.offer(node, s, l, s.Replace)
}

func (f *function) offer(node int, s *mpreg.Server, l *ledger, register func(name string, fn any, locs ...string) error) error {
	locs, ok := f.offers[node]
	if !ok || f.workers[node] {
		return nil
	}
	var opts []mpreg.FuncOption
	if f.idempotentAt(s.Name()) {
		opts = append(opts, mpreg.Idempotent())
	}
	if f.limited {
		opts = append(opts, mpreg.MaxConcurrent(2), mpreg.MaxQueued(2))
	}
	return register(f.name, mpreg.Func(f.code(s, l), opts...), locs...)
}

// execute is the body of a function that returns one result, in Go or in a worker. nested calls
// another function on behalf of the caller.
func (f *function) execute(ctx context.Context, w work, inputs []any, nested func(string, work) (result, error)) (result, error) {
	if err := w.pause(ctx, 1); err != nil {
		return result{}, err
	}
	if w.Via != "" {
		got, err := nested(w.Via, w.inner())
		if err != nil {
			return result{}, err
		}
		if want := w.inner().compute(w.Via, []any{}); got != want {
			return result{}, mpreg.Errorf(wrongCode, "the nested call of %s returned %v, want %v", w.Key, got, want)
		}
	}
	return w.compute(f.name, inputs), w.failure()
}

// stream yields the items of a stream until its reader stops.
func (f *function) stream(ctx context.Context, w work, yield func(result, error) bool) error {
	for n := range w.Items {
		if err := w.pause(ctx, w.Items); err != nil {
			return err
		}
		if !yield(w.item(f.name, n), nil) {
			return nil
		}
	}
	return w.failure()
}

// failure is the error of work that was told to fail.
func (w work) failure() error {
	if w.Fails {
		return &ownError{w.Key}
	}
	return nil
}

// plain reports whether the function takes its inputs one by one.
func (f *function) plain() bool { return !f.keywords && !f.streams }
