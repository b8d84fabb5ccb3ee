package chaos_test

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/mpreg/mpreg"
)

// command is a command of a graph.
type command struct {
	function *function // nil is echo
	locs     []string
	work     work
	inputs   []input   // results of earlier commands
	inner    *function // the function that this one calls; nil if none
	prefer   string    // a loc at which the command runs if possible; empty if none
	key      int       // commands with the same one run at the same node; 0: the sum of the first input, -1: none

	shards   []string      // if not nil, the command calls each of these, which are all that shardPattern matches
	named    bool          // the request names the shards instead of the pattern
	required bool          // the request requires their number
	optional bool          // the command has a fallback
	timeout  time.Duration // of an optional command; 0 is none
}

// shardPattern matches all shards.
const shardPattern = "shard=*"

// fallback is the fallback of optional commands. No function returns either of its fields.
var fallback = result{Data: "fallback"}

// timesOut reports whether the command is meant to be replaced by its fallback.
func (c *command) timesOut() bool { return c.timeout > 0 && c.timeout < c.work.Takes }

// maps reports whether the command is called for each element of its first input.
func (c *command) maps() bool { return len(c.inputs) > 0 && c.inputs[0].each }

// fansOut reports whether the command makes several calls.
func (c *command) fansOut() bool { return c.shards != nil || c.maps() }

// input is a place where a command uses the result of another one.
type input struct {
	from  int
	field string // empty for the whole result
	deep  bool   // the result is in an object in a list
	twice bool   // the argument is a list that has the result twice
	each  bool   // the result is a list, and the command maps over it; only for the first input
}

// graph is what a request does.
type graph struct {
	shape    string
	commands []command
	wanted   []int // commands whose results are wanted besides the leaves
}

// shapes are the kinds of graphs, as edges from earlier commands to later ones.
var shapes = map[string]func(r *rand.Rand) [][]int{
	"single":  func(*rand.Rand) [][]int { return [][]int{nil} },
	"stream":  func(*rand.Rand) [][]int { return [][]int{nil} },
	"chain":   func(r *rand.Rand) [][]int { return chain(2 + r.IntN(5)) },
	"diamond": func(*rand.Rand) [][]int { return [][]int{nil, {0}, {0}, {1, 2}} },
	"fan-out": func(r *rand.Rand) [][]int {
		edges := [][]int{nil}
		for range 2 + r.IntN(8) {
			edges = append(edges, []int{0})
		}
		if r.IntN(2) == 0 { // and the branches join again
			all := make([]int, len(edges)-1)
			for i := range all {
				all[i] = i + 1
			}
			edges = append(edges, all)
		}
		return edges
	},
	"web": func(r *rand.Rand) [][]int {
		edges := make([][]int, 3+r.IntN(8))
		for i := range edges {
			for from := range i {
				if r.IntN(3) == 0 {
					edges[i] = append(edges[i], from)
				}
			}
		}
		return edges
	},
	"bulk": func(r *rand.Rand) [][]int {
		if r.IntN(2) == 0 {
			return [][]int{nil, {0}, {0}, {1, 2}}
		}
		return chain(3)
	},
	"shared": func(r *rand.Rand) [][]int { // one large result for many commands
		edges := [][]int{nil}
		for range 3 + r.IntN(6) {
			edges = append(edges, []int{0})
		}
		return edges
	},
}

func chain(n int) [][]int {
	edges := make([][]int, n)
	for i := 1; i < n; i++ {
		edges[i] = []int{i - 1}
	}
	return edges
}

// drawShape returns a shape. Single commands are more frequent than other
// shapes.
func drawShape(r *rand.Rand) string {
	names := []string{"single", "single", "single", "chain", "chain", "diamond", "fan-out", "web", "bulk", "shared", "stream"}
	return names[r.IntN(len(names))]
}

// newGraph returns a random graph of this shape. The keys of its commands begin
// with id.
func newGraph(r *rand.Rand, id, shape string, functions []*function, nodes int) *graph {
	g := &graph{shape: shape}
	edges := shapes[shape](r)
	together := (shape == "chain" || shape == "bulk") && r.IntN(3) > 0 // so that its commands may travel as a chain
	for i, from := range edges {
		c := command{work: work{Key: fmt.Sprintf("%s/c%d", id, i), Seed: r.Uint64()}}
		for _, from := range from {
			in := input{from: from, deep: r.IntN(3) == 0}
			if f := g.commands[from].function; f != nil && !f.streams { // other results may have no fields
				in.field = []string{"", "sum", "data"}[r.IntN(3)]
			}
			c.inputs = append(c.inputs, in)
		}
		c.work.burden(r)
		switch {
		case shape == "single" && r.IntN(12) == 0: // a panic is logged with the context of its call
			c.work.Fails, c.work.Panics = true, true
		case shape == "bulk" && i < len(edges)-1:
			c.work.Size = 32<<10 + r.IntN(512<<10)
		case shape == "shared" && i == 0:
			c.work.Size = 128<<10 + r.IntN(2<<20)
		}
		if together && i > 0 {
			c.follow(r, &g.commands[from[0]], functions, nodes)
		} else {
			c.assign(r, shape, functions, nodes)
		}
		if c.key = -1; !together {
			c.lead(r, g)
		}
		g.commands = append(g.commands, c)
	}
	if r.IntN(4) == 0 {
		g.wanted = append(g.wanted, r.IntN(len(edges)))
	}
	return g
}

// assign gives the command a function.
func (c *command) assign(r *rand.Rand, shape string, functions []*function, nodes int) {
	if len(c.inputs) == 1 && r.IntN(12) == 0 {
		c.work.Fails = false
		return // it is echo
	}
	fits := func(f *function) bool { return f.streams == (shape == "stream") || f.streams && len(c.inputs) == 0 }
	for c.function == nil || !fits(c.function) {
		c.function = functions[r.IntN(len(functions))]
	}
	c.locs = c.function.locs(r, nodes)
	switch inner := functions[r.IntN(len(functions))]; {
	case c.function.streams:
		if c.work.Items = r.IntN(200); r.IntN(4) == 0 {
			c.work.Items, c.work.Size = r.IntN(40), r.IntN(100<<10)
		}
		if shape != "stream" { // the items are one result
			c.work.Items %= 10
			c.work.Size /= c.work.Items + 1
		}
	case c.function.params == noContext:
		c.work.Stubborn = true
	case inner.plain() && len(c.function.workers) > 0 && r.IntN(2) == 0:
		c.work.Via, c.inner = inner.name, inner
		if inner.params != noContext { // otherwise it would outlive its caller
			c.work.Inner = time.Duration(r.Int64N(int64(300 * time.Millisecond)))
		}
	case inner.plain() && r.IntN(8) == 0:
		c.work.Via, c.inner = inner.name, inner
	}
}

// follow is like assign, but picks the function and locs of an earlier command if it can.
func (c *command) follow(r *rand.Rand, before *command, functions []*function, nodes int) {
	if before.function == nil || before.function.streams {
		c.assign(r, "chain", functions, nodes)
		return
	}
	if c.assign(r, "chain", []*function{before.function}, nodes); c.function != nil {
		c.locs = before.locs
	}
}

// lead gives some commands a preferred loc, or a key. Neither changes what a command returns, or how often
// it runs.
func (c *command) lead(r *rand.Rand, g *graph) {
	if c.key = -1; r.IntN(6) == 0 {
		c.prefer = []string{"cpu", "gpu", "none"}[r.IntN(3)]
	}
	if r.IntN(6) > 0 {
		return
	}
	c.key = 1 + r.IntN(5)
	if len(c.inputs) > 0 {
		if f := g.commands[c.inputs[0].from].function; f != nil && !f.streams {
			c.key = 0
		}
	}
}

// burden makes some work take time or space.
func (w *work) burden(r *rand.Rand) {
	switch r.IntN(10) {
	case 0:
		w.Takes = time.Duration(r.Int64N(int64(3 * time.Second)))
		w.Stubborn = r.IntN(3) == 0
	case 1, 2, 3:
		w.Takes = time.Duration(r.Int64N(int64(100 * time.Millisecond)))
	}
	w.Fails, w.Panics = r.IntN(60) == 0, r.IntN(2) == 0
	if r.IntN(4) == 0 {
		w.Size = r.IntN(4 << 10)
	}
}

// leaves returns the commands whose results no other command uses.
func (g *graph) leaves() []int {
	used := make(map[int]bool)
	for _, c := range g.commands {
		for _, in := range c.inputs {
			used[in.from] = true
		}
	}
	var leaves []int
	for i := range g.commands {
		if !used[i] {
			leaves = append(leaves, i)
		}
	}
	return leaves
}

// fails reports whether a command was told to fail.
func (g *graph) fails() bool {
	return slices.ContainsFunc(g.commands, func(c command) bool { return c.work.Fails })
}

// panics reports whether a command was told to panic.
func (g *graph) panics() bool {
	return slices.ContainsFunc(g.commands, func(c command) bool { return c.work.Fails && c.work.Panics })
}

// timesOut reports whether the command with this name is meant to be replaced by its fallback.
func (g *graph) timesOut(name string) bool {
	for i := range g.commands {
		if commandName(i) == name {
			return g.commands[i].timesOut()
		}
	}
	return false
}

// request returns the graph as it is sent.
func (g *graph) request() *mpreg.Request {
	r := mpreg.NewRequest()
	sent := make([]*mpreg.Command, len(g.commands))
	for i, c := range g.commands {
		inputs := make([]any, len(c.inputs))
		for k, in := range c.inputs {
			inputs[k] = sent[in.from]
			if in.field != "" {
				inputs[k] = sent[in.from].Field(in.field)
			}
			if in.each {
				inputs[k] = sent[in.from].Each()
			}
			inputs[k] = in.place(inputs[k])
		}
		name := "echo"
		if c.function != nil {
			name, inputs = c.function.name, c.function.arguments(c.work, inputs)
		}
		sent[i] = r.Add(name, inputs...).Named(commandName(i)).At(c.locs...)
		if c.prefer != "" {
			sent[i].Prefer(c.prefer)
		}
		c.applyOptions(sent[i])
		switch {
		case c.key > 0:
			sent[i].Key(c.key)
		case c.key == 0:
			sent[i].Key(sent[c.inputs[0].from].Field("sum"))
		}
	}
	for _, i := range g.wanted {
		r.Return(sent[i])
	}
	return r
}

// applyOptions gives the sent command its shards and its fallback.
func (c *command) applyOptions(sent *mpreg.Command) {
	switch {
	case c.named:
		sent.AtEach(c.shards...)
	case c.shards != nil:
		sent.AtEach(shardPattern)
	}
	if c.required || c.shards != nil && !c.named && !c.optional {
		sent.RequireShards(len(c.shards))
	}
	if c.optional {
		sent.Optional(c.timeout, fallback)
	}
}

func commandName(i int) string { return fmt.Sprintf("c%d", i) }

// arguments returns the arguments for a call of the function.
func (f *function) arguments(w work, inputs []any) []any {
	switch {
	case f.streams:
		return []any{w}
	case f.keywords:
		return []any{w, mpreg.Kwargs{"in": inputs, "key": w.Key}}
	}
	return append([]any{w}, inputs...)
}

// place puts an input where it belongs in an argument.
func (in input) place(x any) any {
	if in.twice {
		return []any{x, x}
	}
	if in.deep {
		return []any{map[string]any{"x": x}}
	}
	return x
}

// expected returns the correct results as trees, by the commands' indices.
func (g *graph) expected() map[int]any {
	trees := make([]any, len(g.commands))
	for i, c := range g.commands {
		inputs := make([]any, len(c.inputs))
		for k, in := range c.inputs {
			x := trees[in.from]
			if in.field != "" {
				fields, _ := x.(map[string]any)
				x = fields[in.field]
			}
			inputs[k] = in.place(x)
		}
		switch {
		case c.function == nil:
			trees[i] = inputs[0]
		case c.function.streams:
			trees[i] = c.work.items(c.function.name)
		case c.timesOut():
			trees[i] = fallback.tree()
		case c.fansOut():
			trees[i] = c.expectedList(trees, inputs)
		default:
			trees[i] = c.work.compute(c.function.name, inputs).tree()
		}
	}
	out := make(map[int]any)
	for _, i := range slices.Concat(g.leaves(), g.wanted) {
		out[i] = trees[i]
	}
	return out
}

// expectedList returns the correct result of a fan-out. trees are the results of the earlier commands.
func (c *command) expectedList(trees, inputs []any) []any {
	list := []any{}
	for _, shard := range c.shards {
		list = append(list, c.work.onShard(shard).compute(c.function.name, inputs).tree())
	}
	if !c.maps() {
		return list
	}
	for _, element := range trees[c.inputs[0].from].([]any) {
		inputs[0] = c.inputs[0].place(element)
		list = append(list, c.work.compute(c.function.name, inputs).tree())
	}
	return list
}
