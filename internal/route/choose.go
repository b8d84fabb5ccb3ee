package route

import (
	"math"
	"slices"
)

// Query says what a call needs.
type Query struct {
	Function string
	Locs     []string // a place must have all of them
	From     string   // id of the node that passed the call on, and does not get it back; empty if none did
	Hops     int      // how often nodes have passed the call on; the last of them has chosen this node
	Here     bool     // no other node may run the call
	Again    bool     // the call may have run before: only a place that is idempotent may run it

	Key uint64 // calls with the same one go to the same node; see HashKey. 0: none

	Prefer []Holding // the nodes that hold inputs of the call, the most bytes first

	Held bool // only a node of Prefer will do
	Dry  bool // the call is not made: it is only asked where it would run

	Arguments Arguments
	Refused   []Shape // places with these signatures have refused the arguments
}

// Holding says how many bytes of a call's inputs a node holds.
type Holding struct {
	Node  string // the id of the node
	Bytes int64
}

// MaxHops bounds how often nodes that do not have the function of a call pass the call
// on. Their tables may disagree for a moment, but not for long.
const MaxHops = 5

// Choice is where a call is to run. The zero Choice is nowhere.
type Choice[R any] struct {
	Place *Place[R]
	Near  bool // the place was chosen for locs that the call prefers; the caller of Choose sets it
	Probe bool // the place is ejected, and this call tests it: add its end to the health of the place, or give it back by Skip
}

// Skip gives back what Choose has reserved for a call that is not made after all.
func (c Choice[R]) Skip(now int64) {
	if c.Probe {
		c.Place.Health.probed(now)
	}
}

// Miss says why there is no choice. The zero Miss says that there is one.
type Miss uint8

// The reasons.
const (
	Found      Miss = iota
	NotOffered      // no node has the function with all locs
	Withdrawn       // each node that has it has passed the call on, or was tried
	Everywhere      // every node has the function, but this node lacks a loc: tables do not list the other nodes
	TooFar          // other nodes have it, but the call has been passed on MaxHops times
	Once            // the call may have run before, and no place is left that may run it twice
)

// Choose picks the place that runs a call. It looks at the places that offer the
// function with all locs, and with the fewest locs beyond them. Of these it takes the
// one that the key of the call leads to. Without a key it takes the one at the node that holds most of the call's inputs; otherwise it draws two and
// takes the one where the call would wait less. This node wins ties. Choose leaves out
// the nodes in tried.
func (t *Table[R]) Choose(q *Query, tried []*Node) (Choice[R], Miss) {
	a, room := t.known.find(q)
	if a == nil && room {
		a = t.learn(q)
	}
	if a == nil {
		return t.chooseUnknown(q, tried)
	}
	return t.chooseOf(&a.candidates, &a.rival, q, tried)
}

// chooseUnknown is Choose for a query whose candidates are not remembered.
func (t *Table[R]) chooseUnknown(q *Query, tried []*Node) (Choice[R], Miss) {
	var few [8]group[R]
	limit := len(few)
	switch {
	case q.Key != 0:
		limit = math.MaxInt // another choice must not see others
	case len(tried) > 0 || q.From != "" || q.Again || len(q.Prefer) > 0:
		limit = maxLearned // any of them may be the one that is left or preferred
	}
	c := candidatesOf(t.match(few[:0], q.Function, q.Locs, limit))
	r := rivalOf(t.home.Offer(q.Function, q.Locs), &c, q.Locs)
	return t.chooseOf(&c, &r, q, tried)
}

// chooseOf chooses among candidates and the place of this node.
func (t *Table[R]) chooseOf(c *candidates[R], r *rival[R], q *Query, tried []*Node) (Choice[R], Miss) {
	local, n := r.place, c.n
	here := slices.Contains(tried, t.home.Node)
	if here || local != nil && !r.everywhere && !local.may(q) {
		local = nil
	}
	none := NotOffered
	if q.Again && (r.place != nil || n > 0) {
		none = Once
	}
	switch {
	case local != nil && (q.Hops > 0 || q.Here || r.everywhere):
		return Choice[R]{Place: local}, Found // the node that passed the call on has chosen this node
	case q.Here:
		return Choice[R]{}, none
	case r.everywhere:
		return Choice[R]{}, Everywhere
	case local != nil && r.surplusOrder < 0:
		n = 0
	case r.surplusOrder > 0 && n > 0:
		local = nil
	}
	if others := len(tried) > 1 || len(tried) == 1 && !here; n > 0 && (others || q.From != "" || q.Again || q.Refused != nil) {
		left := c.without(tried, q)
		c = &left
		if n = c.n; n == 0 && local == nil {
			if q.Again {
				return Choice[R]{}, Once
			}
			return Choice[R]{}, Withdrawn
		}
	}
	if r.mixed {
		taking := c.taking(q)
		switch takes := local != nil && local.Shape.Takes(&q.Arguments); {
		case takes:
			c, n = &taking, taking.n
		case taking.n > 0 && n > 0:
			local, c, n = nil, &taking, taking.n
		}
	}
	switch {
	case n == 0 && local != nil:
		return Choice[R]{Place: local}, Found
	case n == 0:
		return Choice[R]{}, none
	case q.Hops >= MaxHops && local == nil:
		return Choice[R]{}, TooFar
	}
	if q.Key != 0 {
		return t.keyed(local, c, q.Key), Found
	}
	if len(q.Prefer) > 0 {
		if p := t.preferred(local, c, q); p != nil || q.Held {
			return heldAt(p)
		}
	}
	p, l := t.pick(local, c, n)
	if l.unusual() {
		return t.chooseUnusual(p, local, q, tried), Found
	}
	return Choice[R]{Place: p}, Found
}

// chooseUnusual returns the place that runs a call when the choice fell on p, whose load was not measured.
func (t *Table[R]) chooseUnusual(p, local *Place[R], q *Query, tried []*Node) Choice[R] {
	if !p.Sound() {
		return t.chooseUnsound(p, local, q, tried)
	}
	if !q.Dry {
		p.Health.begin(t.home.Clock())
	}
	return Choice[R]{Place: p}
}

// Differ reports whether the offers that fit a query have different signatures. Only then can a call
// whose arguments were refused go to another node.
func (t *Table[R]) Differ(q *Query) bool {
	if a, _ := t.known.find(q); a != nil {
		return a.rival.mixed
	}
	var few [8]group[R]
	c := candidatesOf(t.match(few[:0], q.Function, q.Locs, len(few)))
	r := rivalOf(t.home.Offer(q.Function, q.Locs), &c, q.Locs)
	return r.mixed
}

// heldAt returns the choice of a place that holds inputs of a call; nil is none.
func heldAt[R any](p *Place[R]) (Choice[R], Miss) {
	if p == nil {
		return Choice[R]{}, NotOffered
	}
	return Choice[R]{Place: p}, Found
}

// preferred returns the place at the node that holds most bytes of the call's inputs.
// The place must be one of the equals and sound, and most calls must not fail just there;
// otherwise the next node counts. It returns nil if no such place is left.
func (t *Table[R]) preferred(local *Place[R], c *candidates[R], q *Query) *Place[R] {
	for _, h := range q.Prefer {
		if h.Node == t.home.Node.ID {
			if local != nil && local.Sound() && !local.failsAlone(c.any()) {
				return local
			}
			continue
		}
		for i := range c.n {
			if p := c.at(i); p.Node.ID == h.Node && p.Sound() && !p.failsAlone(local) && !p.failsAlone(c.any()) {
				return p
			}
		}
	}
	return nil
}

// chooseUnsound returns the place that runs a call when the choice fell on p, which is
// ejected or suspect. It returns p if a probe of p is due, otherwise any sound place,
// and p again if there is none.
func (t *Table[R]) chooseUnsound(p, local *Place[R], q *Query, tried []*Node) Choice[R] {
	if !p.Node.Suspect.Load() && p.Health.Ejected() && p.Health.probe(t.home.Clock()) {
		return Choice[R]{Place: p, Probe: true}
	}
	if local != nil && local.Sound() {
		return Choice[R]{Place: local}
	}
	sound := t.sound(q.Function, q.Locs, func(p *Place[R]) bool {
		return p.Node.ID == q.From || !p.may(q) || slices.Contains(tried, p.Node)
	})
	if sound != nil {
		return Choice[R]{Place: sound}
	}
	return Choice[R]{Place: p}
}
