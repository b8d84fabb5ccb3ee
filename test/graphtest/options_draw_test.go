package graphtest

import (
	"maps"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/mpreg/mpreg/codec"
)

// smallMessages is a message limit that the list of a wide fan-out exceeds.
const smallMessages = 16 << 10

var (
	functions = []string{"plain", "idempotent", "stream"}
	shardLocs = []string{"s:0", "s:1", "s:2", "s:3", "s:10", "t=a", "t=b"}
)

// A generator draws layouts and graphs. The same seed gives the same ones.
type generator struct {
	*rand.Rand
	layout *layout
	rough  bool // the current graph may have mistakes, such as a missing field
}

func pick[T any](g *generator, options ...T) T { return options[g.IntN(len(options))] }

func (g *generator) chance(percent int) bool { return g.IntN(100) < percent }

// mistake is like chance, but only in a rough graph. Otherwise most graphs would fail early.
func (g *generator) mistake(percent int) bool { return g.rough && g.chance(percent) }

func newGenerator(seed uint64) *generator {
	g := &generator{Rand: rand.New(rand.NewPCG(seed, 0))}
	l := &layout{
		Codec:   []codec.Codec{codec.JSON{}, codec.CBOR{}, reversed{}}[seed%3],
		Latency: pick(g, 0, time.Millisecond), Entry: g.IntN(liveNodes), InProcess: g.chance(30),
		Calm: seed%7 < 2, Dead: seed%7 == 2, Crash: seed%7 == 3, Keyed: seed%2 == 1, Guarded: seed%5 < 2,
	}
	if l.Calm {
		l.Latency = 0
	}
	l.Config.KeepBytes = pick[int64](g, -1, 0, 1, 30, 150, 150, 2000)
	l.Config.MaxMessageBytes = pick[int64](g, 0, smallMessages)
	l.Config.MaxParallel = pick(g, 0, 1, 2, 3, 5)
	g.layout = l
	for node := range liveNodes + 1 {
		for _, function := range functions {
			if node < liveNodes || l.Dead {
				l.Providers = append(l.Providers, g.providers(node, function)...)
			}
		}
	}
	for _, p := range l.Providers {
		if l.Crash && p.Node == 0 {
			l.Providers = append(l.Providers, provider{liveNodes, p.Function, p.Locs})
		}
	}
	return g
}

func (g *generator) providers(node int, function string) (list []provider) {
	for range pick(g, 0, 1, 1, 1, 2) {
		locs := slices.DeleteFunc(append(slices.Clone(shardLocs), "gpu"), func(loc string) bool {
			return g.chance(65) || loc == "t=b" && !g.layout.Keyed // with one value, a key tells no shards apart
		})
		if len(list) == 0 || !slices.Equal(list[0].Locs, locs) {
			list = append(list, provider{node, function, locs})
		}
	}
	return list
}

// graph draws a graph that stays clear of the size limits.
func (g *generator) graph(id string) *graph {
	for {
		out := &graph{ID: id, Intermediate: g.chance(15), Events: g.chance(40)}
		if g.rough = g.chance(50); g.chance(12) {
			out.Node = nodeName(g.IntN(liveNodes))
		}
		for i := range 1 + g.IntN(7) {
			// The results of the steps so far tell which paths exist and where the lists are.
			out.Steps = append(out.Steps, g.step("c"+strconv.Itoa(i), evaluate(g.layout, out)))
		}
		if evaluate(g.layout, out).fits() {
			return out
		}
	}
}

// chain draws a graph in which each command uses only the one before, which graph rarely does.
func (g *generator) chain(id string) *graph {
	for {
		out, function := &graph{ID: id}, pick(g, functions...)
		g.rough = g.chance(50)
		for i := range 2 + g.IntN(5) {
			if g.chance(20) {
				function = pick(g, functions...)
			}
			s := &step{Name: "c" + strconv.Itoa(i), Function: function, Returned: g.chance(10)}
			s.Args[0], s.Args[1], s.Behavior = g.literal(2), g.literal(2), g.step(s.Name, evaluate(g.layout, out)).Behavior
			if i > 0 {
				s.Args[g.IntN(2)] = &ref{From: i - 1}
			}
			out.Steps = append(out.Steps, s)
		}
		if evaluate(g.layout, out).fits() {
			return out
		}
	}
}

func (g *generator) step(name string, m *model) *step {
	s := &step{Name: name, Function: pick(g, functions...), Returned: g.chance(15)}
	if g.mistake(3) {
		s.Function = "unknown"
	}
	var each *ref
	switch n := g.IntN(100); {
	case n < 25:
		g.drawShards(s, m)
	case n < 70:
		each = g.list(m)
	}
	g.drawArguments(s, m, each)
	g.drawRouting(s, m, each)
	for i, earlier := range m.Steps {
		if g.chance(12) && (earlier.Returned || !g.layout.Crash) { // the lost result of a predecessor is not recomputed
			s.After = append(s.After, i)
		}
	}
	if each != nil && s.list() == nil {
		s.Args[0] = g.itemOf(m, each)
	}
	if g.chance(25) || g.mistake(30) {
		s.Optional = &optional{Timeout: g.chance(50) && !g.layout.Crash, Fallback: g.literal(2)}
	}
	hasPattern := slices.ContainsFunc(s.AtEach, func(loc string) bool { return strings.HasSuffix(loc, "*") })
	if hasPattern && s.RequireShards == 0 && s.Optional == nil {
		s.RequireShards = 1
	}
	s.Behavior = behavior{
		Kind: pick(g, "constant", "echo", "record", "record", "record"), Constant: g.literal(2),
		Padding: pick(g, 0, 0, 200, 1200), Items: pick(g, 0, 1, 2, 3, 5, 24), Salt: g.IntN(1000),
	}
	if !g.layout.Calm && (s.Optional != nil || g.mistake(25)) {
		s.Behavior.Failing = pick(g, 0, 20, 50, 100)
	}
	if !g.layout.Calm && (s.Optional != nil || g.chance(10)) {
		s.Behavior.Slow = pick(g, 0, 0, 25)
	}
	return s
}

func (g *generator) drawShards(s *step, m *model) {
	provided := m.matching(s, nil, "", false)
	for range pick(g, 1, 1, 2, 3) {
		switch {
		case g.mistake(20) || provided == nil:
			s.AtEach = append(s.AtEach, pick(g, "none=*", "none=*", "none=1", "t=*", pick(g, shardLocs...)))
		case g.chance(60):
			s.AtEach = append(s.AtEach, pick(g, provided...)[:g.IntN(3)]+"*")
		default:
			s.AtEach = append(s.AtEach, pick(g, provided...))
		}
	}
	if g.chance(15) {
		if s.RequireShards = 1; g.rough {
			s.RequireShards += g.IntN(5)
		}
	}
}

func (g *generator) drawArguments(s *step, m *model, each *ref) {
	leaf := func() any {
		if each != nil && g.chance(40) {
			return g.itemOf(m, each)
		}
		if r := g.merge(m); r != nil {
			return r
		}
		if r := g.ref(m, func(any) bool { return true }); r != nil && g.chance(45) {
			return r
		}
		return g.literal(1)
	}
	argument := func() any {
		switch g.IntN(6) {
		case 0:
			return []any{leaf(), "between", leaf()}
		case 1:
			return map[string]any{"in": []any{leaf(), map[string]any{"deep": leaf()}}}
		}
		return leaf()
	}
	s.Args = [2]any{argument(), argument()}
	if g.chance(20) {
		s.Kwargs = map[string]any{"k": argument()}
	}
	if r, ok := leaf().(*ref); ok && g.chance(30) {
		if object, isObject := s.Args[1].(map[string]any); isObject {
			s.Args[1] = map[string]any{"in": object["in"]}
		}
		s.Put = r
	}
}

func (g *generator) drawRouting(s *step, m *model, each *ref) {
	if list := m.providers(s.Function, m.Node, nil, false); list != nil && (g.chance(30) && s.AtEach == nil || g.chance(10)) {
		s.At = []string{pick(g, pick(g, list...).allLocs()...)}
	} else if g.mistake(5) {
		s.At = []string{"nowhere"}
	}
	if g.chance(25) {
		s.Prefer = []string{pick(g, "zone=0", "zone=1", "gpu", "nowhere", pick(g, shardLocs...))}
	}
	g.drawLoc(s, m, each)
	switch g.IntN(10) {
	case 0:
		s.Key = pick[any](g, "k0", "k1", "k2", 1, "1")
	case 1:
		if r := g.ref(m, isKey); r != nil {
			s.Key = r
		}
	case 2, 3:
		if each == nil {
			break
		}
		v, _ := m.steps[each.From].part(each.Path)
		if items, _ := v.([]any); g.mistake(50) || !slices.ContainsFunc(items, func(v any) bool { return !isKey(v) }) {
			s.Key = each
		} else if g.chance(30) {
			s.Key = g.itemOf(m, each)
		}
	}
}

// drawLoc sometimes takes a loc from a record's place, from each of its places, or from any other part of a result.
func (g *generator) drawLoc(s *step, m *model, each *ref) {
	if len(m.steps) == 0 || g.chance(70) {
		return
	}
	field := pick(g, "loc", "loc", "t", "zone")
	if field != "loc" {
		s.AtKey = field
	}
	r := &ref{From: g.IntN(len(m.steps)), Path: []string{"places", "0", field}}
	switch {
	case g.mistake(10):
		r = g.ref(m, isKey)
	case each != nil && g.chance(70):
		r = &ref{From: each.From, Path: each.Path, Each: true, Item: []string{field}}
	case m.Steps[r.From].fansOut():
		r.Path = slices.Insert(r.Path, 0, "0")
	}
	if s.AtResult = r; r == nil {
		return
	}
	loc, ok := m.locOf(s, 0)
	if !g.mistake(30) && (!ok || m.providers(s.Function, m.Node, append(slices.Clone(s.At), loc), false) == nil) {
		s.AtResult = nil
	}
}

// list draws a reference to each element of a list. It returns nil if it finds none.
func (g *generator) list(m *model) *ref {
	if from := g.IntN(len(m.steps) + 1); from < len(m.steps) && g.chance(30) {
		if _, ok := walk(m.steps[from].value, []string{"places"}); ok {
			return &ref{From: from, Path: []string{"places"}, Each: true}
		}
	}
	r := g.ref(m, func(v any) bool {
		items, isList := v.([]any)
		return len(items) > 0 || (isList || v == nil) && g.chance(20)
	})
	if r != nil {
		r.Each = true
	}
	return r
}

// itemOf draws a part of each element. One element has that part, and the others may lack it.
func (g *generator) itemOf(m *model, each *ref) *ref {
	r := *each
	v, _ := m.steps[r.From].part(r.Path)
	g.descend(&v)
	for g.chance(60) {
		if step, ok := g.descend(&v); ok {
			r.Item = append(r.Item, step)
		}
	}
	return &r
}

// merge sometimes draws the list of a part of each result of a fan-out, and otherwise returns nil.
func (g *generator) merge(m *model) *ref {
	if len(m.steps) == 0 || g.chance(50) {
		return nil
	}
	from := g.IntN(len(m.steps))
	if !m.Steps[from].fansOut() {
		return nil
	}
	r := g.itemOf(m, &ref{From: from})
	if r.Item == nil {
		r.Item = []string{pick(g, "padding", "items", "0")}
	}
	if _, ok := m.steps[from].parts(r.Item); !ok && !g.mistake(30) {
		return nil
	}
	return r
}

// ref draws a reference, usually to a part that exists and is suitable. It returns nil if it finds none.
func (g *generator) ref(m *model, suitable func(any) bool) *ref {
	for range 8 * min(len(m.steps), 1) {
		r := &ref{From: max(g.IntN(len(m.steps)), g.IntN(len(m.steps)))}
		from := m.steps[r.From]
		v := from.value
		for g.chance(50) {
			if step, ok := g.descend(&v); ok {
				r.Path = append(r.Path, step)
			}
		}
		if g.mistake(4) || from.inFallback(r.Path) && g.chance(30) {
			absent := pick(g, "absent", "items", "0", "99", "-1", "01")
			if r.Path == nil && m.Steps[r.From].fansOut() { // there, anything but an index may stand for a part of each result
				absent = "99"
			}
			r.Path = append(r.Path, absent)
			return r
		}
		if suitable(v) || g.mistake(4) {
			return r
		}
	}
	return nil
}

// descend replaces *v by one of its members, if it has any.
func (g *generator) descend(v *any) (step string, ok bool) {
	if object, _ := (*v).(map[string]any); len(object) > 0 {
		step = pick(g, slices.Sorted(maps.Keys(object))...)
	} else if items, _ := (*v).([]any); len(items) > 0 {
		step = strconv.Itoa(g.IntN(len(items)))
	} else {
		return "", false
	}
	*v, ok = walk(*v, []string{step})
	return step, ok
}

func (g *generator) literal(depth int) any {
	switch n := g.IntN(10); {
	case depth > 0 && n < 4:
		items := make([]any, g.IntN(4))
		for i := range items {
			items[i] = g.literal(depth - 1)
		}
		return items
	case depth > 0 && n < 6:
		return map[string]any{pick(g, "items", "key", "0"): g.literal(depth - 1)}
	}
	return pick[any](g, nil, true, 0, 1, -7, "", "k1", "c0", "é\"", "a string that is longer than thirty bytes")
}

// fits reports whether a request stays so far below the size limits that the codec does not matter. The
// limits themselves are tested in test/clustertest.
func (m *model) fits() bool {
	const perEntry = 300 // bytes of an entry in LeftOut
	limit := int(m.Config.MaxMessageBytes)
	if limit == 0 {
		limit = 8 * smallMessages // keeps the test fast
	}
	held, response := 0, 0
	for i, e := range m.steps {
		size, wide := len(canonical(e.value)), 0
		if held += size; m.Intermediate || m.returns(i) {
			response += 3 * size
		}
		response += perEntry * (len(e.leftOut) + 1)
		for _, r := range m.Steps[i].refs() {
			if v, _ := m.steps[r.From].part(r.Path); !r.Each && len(canonical(v)) > limit/4 {
				wide++
			}
		}
		if len(e.calls) > 30 || wide > 1 || size > limit/4 && !m.staysInParts(i) {
			return false
		}
		for _, c := range e.calls {
			if c.contested && m.Steps[i].Prefer != nil { // load would decide whether it is refused
				return false
			}
			if len(canonical(c.value)) > limit/4 || wide == 0 && len(canonical(c.args)) > limit/2 {
				return false
			}
		}
	}
	return held < 3*limit && response < limit
}

// staysInParts reports whether the result of step i is a list that no message has to carry.
func (m *model) staysInParts(i int) bool {
	_, custom := m.Codec.(reversed)
	readsWhole := func(s *step) bool {
		key, _ := s.Key.(*ref)
		list := s.list()
		return key != nil && key.From == i || s.AtResult != nil && s.AtResult.From == i || list != nil && list.From == i && list.Path != nil
	}
	return m.Steps[i].fansOut() && !custom && m.Config.KeepBytes >= 0 && !slices.ContainsFunc(m.Steps, readsWhole)
}
