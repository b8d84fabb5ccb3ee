package graphtest

import (
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/mpreg/mpreg"
)

// This file is the model of TestOptions. It evaluates a graph sequentially, by the rules in the
// documentation of mpreg.Command, and knows nothing of leases, codecs or scheduling.

// A graph describes a request. Each step refers only to earlier ones.
type graph struct {
	ID           string // distinguishes its calls from those of other requests
	Steps        []*step
	Node         string // for OnNode, or empty
	Intermediate bool
	Events       bool
}

// A step describes a command.
type step struct {
	Name, Function string
	Args           [2]any         // may contain a *ref at any depth
	Kwargs         map[string]any // likewise
	Put            *ref           // into the keyword "put", or into a field of Args[1] if that is an object
	At, Prefer     []string
	AtKey          string // of the loc from AtResult, or empty
	AtResult       *ref
	AtEach         []string
	RequireShards  int
	Key            any // nil, a string, an int or a *ref
	Optional       *optional
	After          []int
	Returned       bool
	Behavior       behavior
}

type optional struct {
	Timeout  bool
	Fallback any
}

// A ref refers to a part of the result of a step, or to each element of that part.
type ref struct {
	From int
	Path []string
	Each bool
	Item []string // with Each, the path within the element; otherwise the path within each result of a fan-out
}

func (r *ref) merges() bool { return !r.Each && r.Item != nil }

// refs returns all references of s.
func (s *step) refs() (list []*ref) {
	note := func(v any, _ []string) (any, bool) {
		r, ok := v.(*ref)
		if ok && r != nil {
			list = append(list, r)
		}
		return nil, ok
	}
	replace([]any{s.Args[0], s.Args[1], s.Kwargs, s.Put, s.Key, s.AtResult}, nil, note)
	return list
}

// list returns the list that s maps over, or nil.
func (s *step) list() *ref {
	for _, r := range s.refs() {
		if r.Each {
			return r
		}
	}
	return nil
}

func (s *step) fansOut() bool { return s.AtEach != nil || s.list() != nil }

// consumers returns the indexes of the steps that use step i.
func (g *graph) consumers(i int) (list []int) {
	for j, s := range g.Steps {
		if slices.ContainsFunc(s.refs(), func(r *ref) bool { return r.From == i }) {
			list = append(list, j)
		}
	}
	return list
}

// returns reports whether the response has the result of step i.
func (g *graph) returns(i int) bool { return g.Steps[i].Returned || len(g.consumers(i)) == 0 }

// A failure is an expected error. It has several codes if timing decides among them.
type failure struct {
	name     string // of the command or element
	loc      string // of its entry in LeftOut
	codes    []mpreg.Code
	executed mpreg.Executed
	whole    bool // it is an element's failure that fails the whole command
}

func rejected(name string, codes ...mpreg.Code) *failure {
	return &failure{name: name, codes: codes, executed: mpreg.ExecutedNo}
}

// A call is a command, or an element of a fan-out.
type call struct {
	name, label, shard string
	locs               []string // that it requires
	contested          bool     // registrations that match differ in the value of a key
	args               []any    // both arguments and the keywords; nil if the function does not run
	nodes              []int    // where it may run
	key                string
	value              any
	failure            *failure
}

type state int

const (
	succeeded state = iota // possibly with fallbacks
	fatal                  // it fails the request
	skipped                // an input is fatal or skipped
)

// An evaluation is what the model expects of one step.
type evaluation struct {
	state    state
	value    any
	level    int
	calls    []*call
	expanded bool     // it is a fan-out whose elements were determined
	at       []string // the locs that all its calls require
	shards   []string

	failures []*failure // if it is fatal, exactly one of these is reported
	leftOut  []*failure // all of these are reported

	fallback  bool            // the value is a fallback
	fallbacks map[string]bool // indexes of the list whose entries are fallbacks
}

// inFallback reports whether the part of the value at path lies in a fallback.
func (e *evaluation) inFallback(path []string) bool {
	return e.fallback || len(path) > 0 && e.fallbacks[path[0]]
}

// part returns the part of the value at path. A part that a fallback lacks is null.
func (e *evaluation) part(path []string) (any, bool) {
	v, ok := walk(e.value, path)
	return v, ok || e.inFallback(path)
}

// parts returns the list of the part at path of each result of a fan-out.
func (e *evaluation) parts(path []string) (any, bool) {
	results, _ := e.value.([]any)
	parts := []any{}
	for i := range results {
		part, ok := e.part(slices.Concat([]string{strconv.Itoa(i)}, path))
		if !ok {
			return nil, false
		}
		parts = append(parts, part)
	}
	return parts, true
}

// A model evaluates one graph on one layout.
type model struct {
	*layout
	*graph
	steps []*evaluation
}

func evaluate(l *layout, g *graph) *model {
	m := &model{layout: l, graph: g}
	for i := range g.Steps {
		m.steps = append(m.steps, m.evaluateStep(i))
	}
	return m
}

func (m *model) fails() bool {
	return slices.ContainsFunc(m.steps, func(e *evaluation) bool { return e.state == fatal })
}

func (m *model) evaluateStep(i int) *evaluation {
	s, e := m.Steps[i], &evaluation{fallbacks: map[string]bool{}}
	earlier := slices.Clone(s.After)
	for _, r := range s.refs() {
		earlier = append(earlier, r.From)
	}
	for _, from := range earlier {
		e.level = max(e.level, m.steps[from].level+1)
		if m.steps[from].state >= fatal {
			e.state = skipped
		}
	}
	if s.AtEach != nil {
		e.level++
	}
	e.at = s.At
	switch {
	case e.state == skipped:
	case s.fansOut():
		m.evaluateFanOut(i, e)
	default:
		c := &call{name: s.Name}
		m.evaluateCall(s, e, c, 0)
		e.calls, e.value = []*call{c}, c.value
		if c.failure != nil && s.Optional != nil {
			e.value, e.fallback, e.leftOut = s.Optional.Fallback, true, []*failure{c.failure}
		} else if c.failure != nil {
			e.failures = []*failure{c.failure}
		}
	}
	if e.failures != nil {
		e.state = fatal
	}
	return e
}

func (m *model) evaluateFanOut(i int, e *evaluation) {
	s, expand := m.Steps[i], m.expandList
	if s.AtEach != nil {
		expand = m.expandShards
	}
	if s.AtResult != nil && !s.AtResult.Each {
		if loc, ok := m.locOf(s, 0); ok {
			e.at = append(slices.Clone(s.At), loc)
		} else {
			expand = func(*step, *evaluation) *failure { return rejected(s.Name, mpreg.InvalidArgument) }
		}
	}
	list := []any{}
	if f := expand(s, e); f != nil && s.Optional != nil && e.state != fatal {
		e.value, e.fallback, e.leftOut = list, true, []*failure{f}
		return
	} else if f != nil {
		e.failures = []*failure{f}
		return
	}
	for position, c := range e.calls {
		c.name = s.Name + "[" + c.label + "]"
		switch m.evaluateCall(s, e, c, position); {
		case c.failure == nil:
			list = append(list, c.value)
		case s.Optional != nil:
			list, e.leftOut = append(list, s.Optional.Fallback), append(e.leftOut, c.failure)
			e.fallbacks[strconv.Itoa(position)] = true
		default:
			c.failure.whole, e.failures = true, append(e.failures, c.failure)
		}
	}
	e.value, e.expanded = list, true
	e.fallback = s.Optional != nil && len(list) == 0 && len(e.leftOut) > 0
}

func (m *model) expandList(s *step, e *evaluation) *failure {
	v, ok := m.steps[s.list().From].part(s.list().Path)
	items, isList := v.([]any)
	if !ok || v != nil && !isList {
		return rejected(s.Name, mpreg.InvalidArgument)
	}
	for n := range items {
		e.calls = append(e.calls, &call{label: strconv.Itoa(n)})
	}
	return nil
}

func (m *model) expandShards(s *step, e *evaluation) *failure {
	var shards, unmatched, lost []string
	for _, loc := range s.AtEach {
		matches := []string{loc}
		if prefix, ok := strings.CutSuffix(loc, "*"); ok {
			if matches = m.matching(s, e.at, prefix, false); len(matches) == 0 {
				unmatched = append(unmatched, loc)
			}
			lost = append(lost, m.matching(s, e.at, prefix, true)...)
		} else if s.RequireShards > 0 && !slices.Contains(m.matching(s, e.at, loc, false), loc) {
			unmatched = append(unmatched, loc)
		}
		shards = append(shards, matches...)
	}
	shards, unmatched = distinct(shards), distinct(unmatched)
	lost = slices.DeleteFunc(distinct(lost), func(loc string) bool { return slices.Contains(shards, loc) })
	if s.RequireShards > 0 && (len(shards) < s.RequireShards || len(lost)+len(unmatched) > 0) {
		e.state = fatal // even if the command is optional
		return rejected(s.Name, mpreg.Unavailable)
	}
	for _, loc := range slices.Concat(unmatched, lost) {
		f := rejected(s.Name, mpreg.Unavailable)
		f.loc, e.leftOut = loc, append(e.leftOut, f)
	}
	for _, shard := range shards {
		e.calls = append(e.calls, &call{label: shard, shard: shard})
	}
	e.shards = shards
	return nil
}

// matching returns the sorted locs with a prefix at which live or dead nodes provide the function of s with all of at.
func (m *model) matching(s *step, at []string, prefix string, dead bool) (locs []string) {
	for _, p := range m.providers(s.Function, m.Node, at, dead) {
		locs = append(locs, slices.DeleteFunc(p.allLocs(), func(loc string) bool { return !strings.HasPrefix(loc, prefix) })...)
	}
	slices.Sort(locs)
	return locs
}

func distinct(list []string) (out []string) {
	for _, s := range list {
		if !slices.Contains(out, s) {
			out = append(out, s)
		}
	}
	return out
}

// locOf returns the loc that a call takes from a result. It returns false if the loc is invalid, even in a fallback.
func (m *model) locOf(s *step, position int) (loc string, ok bool) {
	v, _ := m.steps[s.AtResult.From].part(s.AtResult.pathAt(position))
	if s.AtKey != "" {
		loc = s.AtKey + "="
	}
	return loc + fmt.Sprint(v), isKey(v)
}

// isKey reports whether a value can be a routing key, or the value of a loc.
func isKey(v any) bool {
	_, isInt := v.(int)
	text, _ := v.(string)
	return isInt || text != ""
}

// route sets the nodes that may run a call, and returns the codes with which routing may refuse it.
func (m *model) route(s *step, c *call) []mpreg.Code {
	matches := m.providers(s.Function, m.Node, c.locs, false)
	if matches == nil {
		return []mpreg.Code{mpreg.Unavailable}
	}
	extra := func(p provider) (n int) {
		return len(slices.DeleteFunc(slices.Clone(p.Locs), func(loc string) bool { return slices.Contains(c.locs, loc) }))
	}
	best := extra(slices.MinFunc(matches, func(a, b provider) int { return extra(a) - extra(b) }))
	values := map[string]bool{}
	for _, p := range matches {
		if locs := keyed(p.Locs); locs != nil && keyed(c.locs) == nil {
			values[fmt.Sprint(locs)] = true
		}
	}
	c.contested = len(values) > 1
	for _, p := range matches {
		switch locs := keyed(p.Locs); {
		case !c.contested || locs == nil:
			c.nodes = append(c.nodes, p.Node)
		case extra(p) == best:
			return []mpreg.Code{mpreg.InvalidRequest}
		}
	}
	if slices.Contains(c.locs, vault) && m.Guarded {
		return []mpreg.Code{mpreg.PermissionDenied}
	}
	return nil
}

// keyed returns those locs that have the only key that registrations use.
func keyed(locs []string) (found []string) {
	for _, loc := range locs {
		if strings.HasPrefix(loc, "t=") {
			found = append(found, loc)
		}
	}
	return found
}

func (m *model) evaluateCall(s *step, e *evaluation, c *call, position int) {
	c.locs = slices.Clone(e.at)
	if c.shard != "" {
		c.locs = append(c.locs, c.shard)
	}
	locOK := true
	if s.AtResult != nil && (s.AtResult.Each || !s.fansOut()) {
		var loc string
		loc, locOK = m.locOf(s, position)
		c.locs = append(c.locs, loc)
	}
	codes := m.route(s, c)
	args, argsOK := m.arguments(s, position)
	var keyOK bool
	if c.key, keyOK = m.keyOf(s, position); !locOK {
		codes = []mpreg.Code{mpreg.InvalidArgument}
	} else if !argsOK || !keyOK {
		codes = append(codes, mpreg.InvalidArgument)
	}
	switch fate := s.Behavior.fate(c.name); {
	case codes != nil:
		c.failure = rejected(c.name, codes...)
	case fate == isSlow && s.Optional != nil && s.Optional.Timeout:
		c.args, c.failure = args, &failure{name: c.name, codes: []mpreg.Code{mpreg.DeadlineExceeded}, executed: mpreg.ExecutedMaybe}
	case fate == isFailing:
		c.args, c.failure = args, &failure{name: c.name, codes: []mpreg.Code{injected}, executed: mpreg.ExecutedYes}
	default:
		c.args, c.value = args, s.Behavior.result(s.Function, c.shard, args)
	}
	if c.failure != nil {
		c.failure.loc = c.label
	}
}

// pathAt returns the path of the part that r stands for in the element at a position.
func (r *ref) pathAt(position int) []string {
	if !r.Each {
		return r.Path
	}
	return slices.Concat(r.Path, []string{strconv.Itoa(position)}, r.Item)
}

// arguments returns both arguments and the keywords of a call, or false if a referenced part is missing.
func (m *model) arguments(s *step, position int) (args []any, ok bool) {
	second, kwargs := s.Args[1], map[string]any{}
	maps.Copy(kwargs, s.Kwargs)
	if object, isObject := second.(map[string]any); s.Put != nil && isObject {
		second = map[string]any{"in": object["in"], "put": s.Put}
	} else if s.Put != nil {
		kwargs["put"] = s.Put
	}
	ok = true
	args, _ = replace([]any{s.Args[0], second, kwargs}, nil, func(v any, _ []string) (any, bool) {
		r, isRef := v.(*ref)
		if !isRef {
			return nil, false
		}
		part, found := m.steps[r.From].part(r.pathAt(position))
		if r.merges() {
			part, found = m.steps[r.From].parts(r.Item)
		}
		ok = ok && found
		return part, true
	}).([]any)
	return args, ok
}

// keyOf returns the routing key of a call, or "" for none. It returns false if the key is invalid.
func (m *model) keyOf(s *step, position int) (string, bool) {
	key, lenient := s.Key, s.Key == nil
	if r, ok := key.(*ref); ok {
		key, _ = m.steps[r.From].part(r.pathAt(position))
		lenient = m.steps[r.From].inFallback(r.pathAt(position))
	}
	switch key := key.(type) {
	case int:
		return strconv.Itoa(key), true
	case string:
		return key, key != "" || lenient
	}
	return "", lenient
}
