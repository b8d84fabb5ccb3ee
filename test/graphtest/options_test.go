package graphtest

import (
	"flag"
	"fmt"
	"maps"
	"reflect"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/internal/testkit"
)

var (
	seeds     = flag.Uint64("graph.seeds", 42, "how many seeds TestOptions runs; each 21 cover all codecs and kinds of cluster")
	firstSeed = flag.Uint64("graph.first", 0, "the first seed of TestOptions")
)

const graphsPerSeed, chainsPerSeed = 12, 4

// TestOptions sends a cluster random graphs that combine all command options. It compares the response, the
// events and the calls that the functions received with the model, and checks that nothing is left behind.
// Where timing decides, such as which of two failures is reported, it accepts each possible outcome.
//
//	go test ./test/graphtest -run TestOptions -graph.seeds=5000 -timeout=0
//	go test ./test/graphtest -run TestOptions -graph.first=1234 -graph.seeds=1
func TestOptions(t *testing.T) {
	testkit.Slow(t)
	var ran, chained, merged int
	located := map[mpreg.Code]int{} // the calls with a loc from a result, by their expected code
	for seed := *firstSeed; seed < *firstSeed+*seeds; seed++ {
		t.Run(strconv.FormatUint(seed, 10), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				g := newGenerator(seed)
				r := newRig(t, g.layout)
				for n := range graphsPerSeed + chainsPerSeed {
					var crashAfter time.Duration
					if r.Crash && n%2 == 1 {
						crashAfter = time.Duration(1+g.IntN(30)) * time.Millisecond / 2
					}
					draw := g.graph
					if n >= graphsPerSeed {
						draw = g.chain
					}
					r.run(t, draw(strconv.Itoa(n)), crashAfter).countLocated(located)
					chained += r.followers()
					merged += r.merges()
				}
				ran++
			})
		})
	}
	if t.Logf("%d commands followed another in a chain", chained); ran >= 21 && chained == 0 {
		t.Error("no graph was sent as a chain")
	}
	if t.Logf("%d commands took a part of each result of a fan-out", merged); ran >= 21 && merged == 0 {
		t.Error("no command took a part of each result of a fan-out")
	}
	t.Logf("calls with a loc from a result, by code: %v", located)
	for _, code := range []mpreg.Code{0, mpreg.Unavailable, mpreg.PermissionDenied, mpreg.InvalidArgument} {
		if ran >= 42 && located[code] == 0 {
			t.Errorf("no call with a loc from a result had the code %d", code)
		}
	}
}

func (m *model) countLocated(counts map[mpreg.Code]int) {
	for i, e := range m.steps {
		for _, c := range e.calls {
			switch {
			case m.Steps[i].AtResult == nil:
			case c.failure == nil:
				counts[0]++
			default:
				counts[c.failure.codes[0]]++
			}
		}
	}
}

// A trial is one request, with what the model expects and what happened.
type trial struct {
	*testing.T
	*model
	rig      *rig
	crashed  bool // a node died meanwhile, so calls may have been repeated
	response *mpreg.Response
	events   map[string][]mpreg.EventKind // by the name of the call
}

// run sends a graph and checks the outcome. If crashAfter is not 0, the extra node is killed after that time.
func (r *rig) run(t *testing.T, g *graph, crashAfter time.Duration) *model {
	t.Helper()
	c := &trial{T: t, model: evaluate(r.layout, g), rig: r, crashed: crashAfter > 0, events: map[string][]mpreg.EventKind{}}
	r.mu.Lock()
	r.graph, r.invocations = g, map[string][]invocation{}
	r.mu.Unlock()
	client := r.client.With(mpreg.Header("graph", g.ID), mpreg.Timeout(time.Minute))
	if g.Node != "" {
		client = client.With(mpreg.OnNode(g.Node))
	}
	if g.Events {
		client = client.With(mpreg.OnEvent(func(e mpreg.Event) { c.events[e.Command] = append(c.events[e.Command], e.Kind) }))
	}
	if c.crashed {
		time.AfterFunc(crashAfter, r.cluster.Node(liveNodes).Kill)
	}
	var err error
	c.response, err = client.Do(t.Context(), g.request(t))
	testkit.Pass(50 * time.Millisecond) // of fake time, for cancellations and releases to arrive
	synctest.Wait()

	if c.checkError(err); err == nil && !t.Failed() {
		c.checkResults()
		c.checkLevels()
		c.checkLeftOut()
		c.checkEvents()
	}
	c.checkCalls()
	c.checkLeftovers()
	if t.Failed() {
		cfg := r.Config
		t.Logf("codec %s, KeepBytes %d, MaxMessageBytes %d, MaxParallel %d, crash after %v\n%s",
			r.Codec.Name(), cfg.KeepBytes, cfg.MaxMessageBytes, cfg.MaxParallel, crashAfter, quote(r.layout))
		request, _ := g.request(t).MarshalJSON()
		t.Fatalf("graph %s on node %q: %s", g.ID, g.Node, request)
	}
	if c.crashed {
		r.cluster.Node(liveNodes).Restart()
		r.cluster.WaitConverged()
	}
	return c.model
}

// matches reports whether err is the failure f.
func (c *trial) matches(f *failure, err *mpreg.Error) bool {
	if err.Command != f.name || !slices.Contains(f.codes, err.Code) {
		return false
	}
	switch {
	case f.executed == mpreg.ExecutedMaybe: // the function may see the timeout before the coordinator does
		return err.Executed != mpreg.ExecutedNo
	case f.executed == mpreg.ExecutedYes:
		return err.Executed == mpreg.ExecutedYes
	case !f.whole:
		return err.Executed == mpreg.ExecutedNo || c.crashed && err.Executed == mpreg.ExecutedMaybe
	}
	command, _, _ := strings.Cut(f.name, "[")
	ran := slices.ContainsFunc(slices.Collect(maps.Keys(c.rig.invocations)), func(name string) bool {
		return strings.HasPrefix(name, command+"[")
	})
	return err.Executed == mpreg.ExecutedMaybe || ran == (err.Executed == mpreg.ExecutedYes)
}

func (c *trial) checkError(err error) {
	var want []*failure
	for _, e := range c.steps {
		if e.state == fatal {
			want = append(want, e.failures...)
		}
	}
	got, _ := err.(*mpreg.Error)
	if err == nil && want == nil || got != nil && slices.ContainsFunc(want, func(f *failure) bool { return c.matches(f, got) }) {
		return
	}
	c.Errorf("error = %v, want one of %v", err, want)
}

func (f *failure) String() string { return fmt.Sprint(f.name, " ", f.codes, " executed ", f.executed) }

func (c *trial) checkValue(what string, got mpreg.Value, want any) {
	if v, err := got.Any(); err != nil || canonical(v) != canonical(want) {
		c.Errorf("%s = %.600s, %v\nwant %.600s", what, canonical(v), err, canonical(want))
	}
}

func (c *trial) checkResults() {
	for i, s := range c.Steps {
		v, ok := c.response.Results[s.Name]
		if ok != c.returns(i) {
			c.Errorf("%s returned = %t", s.Name, ok)
		} else if ok {
			c.checkValue("result of "+s.Name, v, c.steps[i].value)
		}
		if got, want := c.response.Shards[s.Name], c.steps[i].shards; !slices.Equal(got, want) {
			c.Errorf("shards of %s = %q, want %q", s.Name, got, want)
		}
	}
}

// checkLevels checks the intermediate results. The calls of AtEach are listed one level below their list.
func (c *trial) checkLevels() {
	got := map[string]mpreg.Value{}
	for _, level := range c.response.Levels {
		for name, v := range level.Results {
			got[fmt.Sprint(name, " at level ", level.Index)] = v
		}
	}
	expect := func(name string, level int, want any, exact bool) {
		name = fmt.Sprint(name, " at level ", level)
		if v, ok := got[name]; !ok {
			c.Errorf("the levels lack %s", name)
		} else if exact || !isPlaceholder(v) {
			c.checkValue(name, v, want)
		}
		delete(got, name)
	}
	for i, e := range c.steps {
		if !c.Intermediate {
			break
		}
		expect(c.Steps[i].Name, e.level, e.value, len(c.consumers(i)) == 0 || c.Config.KeepBytes < 0)
		for n := range e.shards {
			want, _ := e.part([]string{strconv.Itoa(n)})
			expect(e.calls[n].name, e.level-1, want, true)
		}
	}
	if len(got) > 0 {
		c.Errorf("unexpected in the levels: %v", got)
	}
}

// isPlaceholder reports whether an intermediate result only says which node held it.
func isPlaceholder(v mpreg.Value) bool {
	_, ok := v.Get("node")
	return ok
}

func (c *trial) checkLeftOut() {
	rest := slices.Clone(c.response.LeftOut)
	take := func(command string, want *failure) {
		i := slices.IndexFunc(rest, func(got mpreg.LeftOut) bool {
			return got.Command == command && got.Loc == want.loc && c.matches(want, got.Err)
		})
		if i < 0 {
			c.Errorf("LeftOut lacks %v", want)
		} else {
			rest = slices.Delete(rest, i, i+1)
		}
	}
	for i, e := range c.steps {
		for _, f := range e.leftOut {
			take(c.Steps[i].Name, f)
		}
	}
	for _, got := range rest {
		c.Errorf("unexpected in LeftOut: %s at %q: %v (executed %v)", got.Command, got.Loc, got.Err, got.Err.Executed)
	}
}

// checkEvents checks that each call of a successful request started and ended once.
func (c *trial) checkEvents() {
	if !c.Events || c.crashed {
		return
	}
	finished, failed := []mpreg.EventKind{mpreg.CommandStarted, mpreg.CommandFinished}, []mpreg.EventKind{mpreg.CommandStarted, mpreg.CommandFailed}
	expect := func(name string, want []mpreg.EventKind) {
		if !slices.Equal(c.events[name], want) {
			c.Errorf("events of %s = %v, want %v", name, c.events[name], want)
		}
		delete(c.events, name)
	}
	for i, e := range c.steps {
		if c.Steps[i].fansOut() && !e.expanded {
			expect(c.Steps[i].Name, failed)
		}
		for _, call := range e.calls {
			if call.failure != nil {
				expect(call.name, failed)
			} else {
				expect(call.name, finished)
			}
		}
	}
	if len(c.events) > 0 {
		c.Errorf("unexpected events: %v", c.events)
	}
}

// checkCalls checks which functions ran. A failure may keep other calls from starting.
func (c *trial) checkCalls() {
	c.rig.mu.Lock()
	rest := maps.Clone(c.rig.invocations)
	c.rig.mu.Unlock()
	for i, e := range c.steps {
		for _, call := range e.calls {
			if call.args == nil {
				continue
			}
			got := rest[call.name]
			delete(rest, call.name)
			if len(got) > 1 && !c.crashed || len(got) == 0 && !c.fails() {
				c.Errorf("%s ran %d times", call.name, len(got))
			}
			for _, inv := range got {
				c.checkInvocation(c.Steps[i], call, inv)
				c.checkOrder(c.Steps[i], inv)
			}
		}
	}
	for name, got := range rest {
		c.Errorf("%s must not run, but ran on node %d with %.600s", name, got[0].node, got[0].args)
	}
}

// checkOrder checks that all calls of the predecessors of s had ended when one of its own began.
func (c *trial) checkOrder(s *step, got invocation) {
	if c.Calm || c.crashed {
		return
	}
	c.rig.mu.Lock()
	defer c.rig.mu.Unlock()
	for _, i := range s.After {
		for _, call := range c.steps[i].calls {
			for _, earlier := range c.rig.invocations[call.name] {
				if early := earlier.start.Add(c.minDuration(call.name)).Sub(got.start); early > 0 {
					c.Errorf("%s began %v before the end of %s, want it to wait", got.info.Command, early, call.name)
				}
			}
		}
	}
}

func (c *trial) checkInvocation(s *step, want *call, got invocation) {
	if got.function != s.Function || got.args != canonical(want.args) || !slices.Contains(want.nodes, got.node) {
		c.Errorf("%s ran %s on node %d with %.600s\nwant %s on one of %v with %.600s",
			want.name, got.function, got.node, got.args, s.Function, want.nodes, canonical(want.args))
	}
	locs, required := got.info.Locs, want.locs
	if got.info.Shard != want.shard || want.shard != "" && slices.Index(locs, want.shard) != len(locs)-1 ||
		slices.ContainsFunc(required, func(loc string) bool { return !slices.Contains(locs, loc) }) {
		c.Errorf("%s got shard %q and locs %q, want %q and %q", want.name, got.info.Shard, locs, want.shard, required)
	}
	if !c.Calm || c.Node != "" {
		return
	}
	if want.key != "" {
		id := fmt.Sprint(want.key, s.Function, slices.Compact(slices.Sorted(slices.Values(required))))
		if node, ok := c.rig.placed[id]; ok && node != got.node {
			c.Errorf("%s ran on node %d, but its key %q was on node %d before", want.name, got.node, want.key, node)
		}
		c.rig.placed[id] = got.node
	} else if s.Prefer != nil && (c.Config.KeepBytes < 0 || s.refs() == nil) { // large inputs take precedence
		preferred := c.providers(s.Function, "", slices.Concat(required, s.Prefer), false)
		if preferred != nil && !slices.ContainsFunc(preferred, func(p provider) bool { return p.Node == got.node }) {
			c.Errorf("%s ran on node %d, want one of the preferred %v", want.name, got.node, preferred)
		}
	}
}

// checkLeftovers checks that no node has a lease, a held byte or a goroutine of the request.
func (c *trial) checkLeftovers() {
	canceled := c.crashed || c.fails()
	if canceled && c.leftovers() != nil {
		testkit.Pass(31 * time.Second) // a lease whose response raced with a cancellation has to expire
		synctest.Wait()
	}
	for _, problem := range c.leftovers() {
		c.Error(problem)
	}
	stacks := make([]byte, 1<<19)
	for stack := range strings.SplitSeq(string(stacks[:runtime.Stack(stacks, true)]), "\n\n") {
		if strings.Contains(stack, "synctest bubble") && strings.Contains(stack, "/internal/engine") {
			c.Errorf("a goroutine is left:\n%s", stack)
		}
	}
}

func (c *trial) leftovers() (problems []string) {
	for i := range liveNodes {
		s := c.rig.cluster.Node(i).Server()
		// No API reports the bytes that count against MaxInFlightBytes.
		admission := reflect.ValueOf(s).Elem().FieldByName("admission").Elem()
		counter := func(name string) int64 { return admission.FieldByName(name).FieldByName("v").Int() }
		if status, held := s.Status(), counter("bytes")-counter("buffered"); status.Leases.Count != 0 || status.InFlight != 0 || held != 0 {
			problems = append(problems, fmt.Sprintf("node %d is left with leases %+v, %d requests and %d bytes", i, status.Leases, status.InFlight, held))
		}
	}
	return problems
}
