package chaos_test

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"time"
)

// A workload draws the requests of a deployment. None of their commands is told to fail.
type workload struct {
	*deployment
	r     *rand.Rand
	drawn int
}

// Shapes with a meaning of their own; see also shapes.
const (
	callAllShape   = "CallAll"
	streamShape    = "stream"
	uploadShape    = "upload"
	longMergeShape = "long merge"
)

// next returns a request without slow commands.
func (w *workload) next() *call {
	if w.chainHeavy && w.r.IntN(4) > 0 {
		return w.newCall("chain", w.chain)
	}
	switch w.r.IntN(13) {
	case 0:
		return w.newCall("single", w.single)
	case 1:
		return w.newCall(streamShape, func(g *graph) { w.add(g, w.stream) })
	case 2:
		return w.newCall(callAllShape, w.callAll)
	case 3:
		return w.newCall("chain", w.chain)
	case 4, 5:
		if w.messageBytes > 0 && w.r.IntN(10) == 0 {
			return w.newCall(longMergeShape, w.longMerge)
		}
		return w.newCall("scatter", w.scatter)
	case 6:
		return w.newCall("limited", w.overLimit)
	case 7:
		return w.newCall("held", func(g *graph) { w.held(g, upTo(w.r, 3*time.Second)) })
	case 8:
		return w.newCall("nested", func(g *graph) { w.nest(w.add(g, oneOf(w.r, w.plain...))) })
	case 9:
		return w.newCall(uploadShape, w.upload)
	}
	shape := oneOf(w.r, "diamond", "fan-out", "web", "shared")
	return w.newCall(shape, func(g *graph) { w.mixed(g, shapes[shape](w.r)) })
}

// nextSlow returns a request with slow commands.
func (w *workload) nextSlow() *call {
	if w.r.IntN(3) == 0 || w.chainHeavy && w.r.IntN(2) == 0 {
		return w.newCall("slow chain", func(g *graph) {
			f := oneOf(w.r, w.plain...)
			w.add(g, f).work.Takes = w.slow
			w.add(g, f, 0).work.Takes = w.slow
		})
	}
	return w.newCall("slow held", func(g *graph) { w.held(g, w.slow) })
}

// nextExposed returns a request whose large result waits for this long, so that a fault can take it away.
func (w *workload) nextExposed(wait time.Duration) *call {
	if w.r.IntN(2) == 0 {
		return w.newCall("held", func(g *graph) { w.held(g, wait) })
	}
	return w.newCall("contended", func(g *graph) { w.contended(g, wait) })
}

// nextHanging returns a request that calls the hanging function once. It has no key, because a key
// stays with its provider whatever that returns.
func (w *workload) nextHanging(shape string) *call {
	c := w.newCall(shape, func(g *graph) {
		if shape == "single" {
			w.add(g, w.hanging)
			return
		}
		leader := w.add(g, w.leader)
		leader.work.Size = 0
		if shape == "bulk" {
			leader.work.Size = w.large
		}
		w.add(g, w.hanging, 0)
	})
	for i := range c.graph.commands {
		c.graph.commands[i].work.Takes = 10 * time.Millisecond
	}
	c.options = options{} // other requests must not teach the coordinator what chains do not
	return c
}

// newCall returns a call whose graph is filled by build.
func (w *workload) newCall(shape string, build func(*graph)) *call {
	w.drawn++
	c := &call{id: fmt.Sprintf("r%d", w.drawn), graph: &graph{shape: shape}}
	build(c.graph)
	for i := range c.graph.commands {
		c.graph.commands[i].work.Key = c.id + "/" + commandName(i)
	}
	c.options.idempotent = w.class.abrupt()
	if shape != callAllShape && shape != uploadShape && !strings.HasSuffix(shape, "chain") {
		w.drawOptions(c)
	}
	return c
}

// drawOptions sets call options, most of which turn chains off.
func (w *workload) drawOptions(c *call) {
	o := &c.options
	o.wait = w.r.IntN(10) == 0
	if w.r.IntN(6) == 0 {
		o.hedge = time.Millisecond + upTo(w.r, 300*time.Millisecond)
	}
	regular := !slices.ContainsFunc(c.graph.commands, func(c command) bool { return c.fansOut() || c.timesOut() })
	o.events = regular && w.r.IntN(8) == 0
	o.levels = regular && w.r.IntN(8) == 0
	if c.graph.shape != "single" || w.class == moves {
		return
	}
	cmd := &c.graph.commands[0]
	node := oneOf(w.r, cmd.function.providers()...)
	if !w.stops(node) && w.r.IntN(2) == 0 {
		o.node = nodeName(node)
		cmd.locs = nil
	}
}

// add adds a command that uses the results of earlier ones. The pointer is valid until the next add.
func (w *workload) add(g *graph, f *function, from ...int) *command {
	c := command{function: f, locs: pick(w.r, w.locs[f]...), key: -1, work: work{Seed: w.r.Uint64()}}
	for _, i := range from {
		in := input{from: i, deep: w.r.IntN(4) == 0}
		if !g.commands[i].returnsList() {
			in.field = oneOf(w.r, "", "", "sum", "data")
		}
		c.inputs = append(c.inputs, in)
	}
	c.work.Takes = oneOf(w.r, 0, 0, upTo(w.r, 50*time.Millisecond), upTo(w.r, 500*time.Millisecond))
	c.work.Size = oneOf(w.r, 16, w.large)
	if f.streams {
		c.work.Items = 1 + w.r.IntN(6)
		c.work.Size = oneOf(w.r, 16, 600)
	}
	g.commands = append(g.commands, c)
	return &g.commands[len(g.commands)-1]
}

func (c *command) returnsList() bool { return c.function.streams || c.fansOut() }

// steer gives some commands a key, a preference, a fallback or a nested call.
func (w *workload) steer(g *graph, c *command) {
	switch w.r.IntN(10) {
	case 0:
		c.key = 1 + w.r.IntN(20)
	case 1:
		if len(c.inputs) > 0 && !g.commands[c.inputs[0].from].returnsList() {
			c.key = 0
		}
	case 2:
		c.prefer = oneOf(w.r, "cpu", "gpu", "none")
	case 3:
		c.optional = true
		c.timeout = oneOf(w.r, 0, time.Hour)
	case 4:
		w.nest(c)
	}
}

// nest makes a command call another function, which may call a third.
func (w *workload) nest(c *command) {
	positional := slices.DeleteFunc(slices.Clone(w.plain), func(f *function) bool { return f.keywords })
	c.work.Via = oneOf(w.r, positional...).name
	c.work.Inner = upTo(w.r, 200*time.Millisecond)
	c.work.Direct = w.r.IntN(2) == 0
	if w.r.IntN(2) == 0 {
		c.work.Deeper = oneOf(w.r, positional...).name
	}
}

func (w *workload) single(g *graph) { w.add(g, oneOf(w.r, w.plain...)) }

// callAll picks a function without workers, which register later than their node.
func (w *workload) callAll(g *graph) {
	candidates := slices.DeleteFunc(slices.Clone(w.plain), func(f *function) bool { return len(f.workers) > 0 })
	c := w.add(g, oneOf(w.r, candidates...))
	c.locs = nil
	c.work.Size = 0
}

// upload adds a command whose caller streams its work's items to it.
func (w *workload) upload(g *graph) {
	c := w.add(g, w.merge)
	c.work.Items = w.r.IntN(6)
}

// mixed adds commands with these inputs and any options.
func (w *workload) mixed(g *graph, edges [][]int) {
	for _, from := range edges {
		w.steer(g, w.add(g, oneOf(w.r, w.plain...), from...))
	}
}

// chain adds commands that can travel together. Most have the function of the one before, so that the
// same node provides them.
func (w *workload) chain(g *graph) {
	if w.messageBytes > 0 && w.r.IntN(8) == 0 {
		w.oversized(g)
		return
	}
	f := oneOf(w.r, w.plain...)
	for _, from := range chain(2 + w.r.IntN(4)) {
		if w.r.IntN(4) == 0 {
			f = oneOf(w.r, w.plain...)
		}
		c := w.add(g, f, from...)
		if w.r.IntN(8) == 0 {
			w.nest(c)
		}
	}
}

// oversized adds an argument above MaxMessageBytes, which is allowed because it consists of large results.
func (w *workload) oversized(g *graph) {
	f := w.plain[0] // no worker, which would need the argument in one message
	w.add(g, f).work.Size = int(w.messageBytes) * 6 / 10
	w.add(g, f, 0).inputs[0] = input{twice: true}
}

// scatter adds a fan-out over the shards or over a list, perhaps a map over its results, and a merge.
func (w *workload) scatter(g *graph) {
	if w.r.IntN(3) == 0 {
		w.add(g, w.stream)
	} else {
		c := w.add(g, w.sharded)
		c.shards = w.shards
		c.named = w.r.IntN(4) == 0
		c.required = w.r.IntN(3) == 0
		c.optional = w.r.IntN(4) == 0
	}
	if g.commands[0].shards == nil || w.r.IntN(3) == 0 {
		c := w.add(g, oneOf(w.r, w.plain...), 0)
		c.inputs[0].each = true
		w.steer(g, c)
	}
	last := len(g.commands) - 1
	switch w.r.IntN(4) {
	case 0:
	case 1:
		w.add(g, w.merge, last).inputs[0].deep = false
	default:
		w.add(g, oneOf(w.r, w.plain...), last)
	}
}

// longMerge adds a map whose results fit no argument, and a command that reads them as a stream.
func (w *workload) longMerge(g *graph) {
	w.add(g, w.stream).work.Items = 7
	c := w.add(g, w.plain[0], 0)
	c.inputs[0].each = true
	c.work.Size = int(w.messageBytes) * 6 / 10
	w.add(g, w.merge, 1).inputs[0].deep = false
}

// overLimit adds more calls of the limited function than a node admits, and two users of their results.
func (w *workload) overLimit(g *graph) {
	w.add(g, w.stream).work.Items = 1 + w.r.IntN(10)
	c := w.add(g, w.limited, 0)
	c.inputs[0].each = true
	c.work.Takes = upTo(w.r, 100*time.Millisecond)
	w.add(g, oneOf(w.r, w.plain...)).work.Takes = upTo(w.r, time.Second)
	w.add(g, oneOf(w.r, w.plain...), 1, 2)
	w.add(g, oneOf(w.r, w.plain...), 1, 2)
}

// contended adds a large result of the limited function, and two users that wait this long. If several
// requests lose theirs together, the recomputations exceed the limit.
func (w *workload) contended(g *graph, wait time.Duration) {
	load := w.add(g, w.limited)
	load.work.Size = w.large
	load.work.Takes = 300 * time.Millisecond
	w.add(g, oneOf(w.r, w.plain...)).work.Takes = wait
	for range 2 {
		w.add(g, oneOf(w.r, w.plain...), 0, 1).inputs[0].field = ""
	}
}

// held adds a large result that waits on its node while another command runs for this long. One of its
// users may time out, which must not affect the other.
func (w *workload) held(g *graph, wait time.Duration) {
	load := w.add(g, oneOf(w.r, w.plain...))
	load.work.Size = w.large
	load.work.Takes = upTo(w.r, time.Second)
	w.add(g, oneOf(w.r, w.plain...)).work.Takes = wait
	w.add(g, oneOf(w.r, w.plain...), 1).work.Takes = upTo(w.r, 100*time.Millisecond)
	w.add(g, oneOf(w.r, w.plain...), 0, 2).inputs[0].field = ""
	if w.r.IntN(2) == 0 {
		return
	}
	impatient := w.add(g, oneOf(w.r, w.plain...), 0, 1)
	impatient.inputs[0].field = ""
	impatient.optional = true
	impatient.timeout = time.Millisecond + upTo(w.r, 700*time.Millisecond)
	impatient.work.Takes = time.Second
}
