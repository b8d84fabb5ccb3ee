package route

import (
	"cmp"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
)

// candidates are the places at other nodes that can run a function with some locs
// equally well. They do not change, since several choices may read them at once.
type candidates[R any] struct {
	groups []group[R]  // groups with the places, or with some of them
	places []*Place[R] // all the places, instead of groups
	n      int
}

// candidatesOf returns the places of groups.
func candidatesOf[R any](groups []group[R]) candidates[R] {
	n := 0
	for _, g := range groups {
		n += len(g.places)
	}
	return candidates[R]{groups: groups, n: n}
}

// at returns the i-th of the n places.
func (c *candidates[R]) at(i int) *Place[R] {
	if c.groups == nil {
		return c.places[i]
	}
	for _, g := range c.groups {
		if i < len(g.places) {
			return g.places[i]
		}
		i -= len(g.places)
	}
	return nil
}

// any returns a random place.
func (c *candidates[R]) any() *Place[R] { return c.at(rand.IntN(c.n)) }

// gather puts the places of all groups into one list. It returns how many places it had
// to copy for that.
func (c *candidates[R]) gather() (copied int) {
	switch len(c.groups) {
	case 0:
	case 1:
		c.places = c.groups[0].places
	default:
		c.places = make([]*Place[R], 0, c.n)
		for _, g := range c.groups {
			c.places = append(c.places, g.places...)
		}
		copied = c.n
	}
	c.groups = nil
	return copied
}

// without returns the candidates that are not at one of nodes and that the query allows.
func (c *candidates[R]) without(nodes []*Node, q *Query) candidates[R] {
	var left candidates[R]
	for i := range c.n {
		if p := c.at(i); p.Node.ID != q.From && p.may(q) && !slices.Contains(nodes, p.Node) {
			left.places = append(left.places, p)
		}
	}
	left.n = len(left.places)
	return left
}

// taking returns the candidates that may take the arguments of the query. It allocates only
// if some do not.
func (c *candidates[R]) taking(q *Query) candidates[R] {
	first := 0
	for first < c.n && c.at(first).Shape.Takes(&q.Arguments) {
		first++
	}
	if first == c.n {
		return *c
	}
	var left candidates[R]
	for i := range c.n {
		if p := c.at(i); i < first || i > first && p.Shape.Takes(&q.Arguments) {
			left.places = append(left.places, p)
		}
	}
	left.n = len(left.places)
	return left
}

// rival is what this node itself offers for a query, compared to the candidates.
type rival[R any] struct {
	place        *Place[R] // nil if no offer of this node fits
	surplusOrder int       // < 0 if the place has fewer locs beyond those of the query than the candidates have, > 0 if it has more
	everywhere   bool      // every node has the function
	mixed        bool      // the signatures of the places differ
}

// rivalOf compares what this node offers to candidates that are not gathered yet.
func rivalOf[R any](own Own[R], c *candidates[R], locs []string) rival[R] {
	r := rival[R]{place: own.Place, everywhere: own.Everywhere}
	if c.n == 0 || own.Everywhere {
		return r
	}
	first := c.groups[0].places[0].Shape
	if own.Place != nil {
		r.surplusOrder = cmp.Compare(Surplus(own.Locs, locs), Surplus(c.groups[0].set.own, locs))
		r.mixed = own.Place.Shape != first
	}
	for i := range c.groups {
		r.mixed = r.mixed || c.groups[i].mixed || c.groups[i].places[0].Shape != first
	}
	return r
}

// known remembers the candidates for the most frequent queries: those with few locs or
// none, for functions that were called. Choices read it without a lock. A change drops
// the answers that it makes wrong, and the next call of the function learns them again.
// The zero known is empty.
type known[R any] struct {
	ownVersion atomic.Uint64                                // counts the changes of what this node offers
	functions  atomic.Pointer[map[string]*knownFunction[R]] // copied to add a function

	mu     sync.Mutex // held to add an answer
	copied int        // places that were copied since functions was last made anew
	missed int        // functions for which there was no room
}

type knownFunction[R any] struct {
	answers atomic.Pointer[answers[R]] // nil after a change
}

// answers are the candidates for one function.
type answers[R any] struct {
	ownVersion uint64
	plain      *answer[R] // for no loc; nil if no call has asked for it
	at         []answerAt[R]
}

// answerAt is the answer for some locs. There are so few of them that a search is quicker
// than a map.
type answerAt[R any] struct {
	locs   []string
	answer *answer[R]
}

// answer has the places that can run a function with some locs.
type answer[R any] struct {
	candidates candidates[R]
	rival      rival[R]
}

const (
	maxKnown     = 1024    // functions. If more are in use, now and then all are forgotten
	maxKnownLocs = 16      // lists of locs, for each function
	maxKnownList = 4       // locs in such a list
	maxLearned   = 4096    // groups and sets of a function: among more of them each choice searches
	maxCopied    = 1 << 20 // places: 8 MiB
)

// find returns the remembered answer to a query, or nil and whether the function has room for it.
func (k *known[R]) find(q *Query) (found *answer[R], room bool) {
	if len(q.Locs) > maxKnownList {
		return nil, false
	}
	functions := k.functions.Load()
	if functions == nil {
		return nil, true
	}
	f := (*functions)[q.Function]
	if f == nil {
		return nil, true
	}
	a := f.answers.Load()
	if a == nil || a.ownVersion != k.ownVersion.Load() {
		return nil, true
	}
	return a.find(q.Locs), a.hasRoom(q.Locs)
}

func (a *answers[R]) hasRoom(locs []string) bool { return len(locs) == 0 || len(a.at) < maxKnownLocs }

func (a *answers[R]) find(locs []string) *answer[R] {
	if len(locs) == 0 {
		return a.plain
	}
	for i := range a.at {
		if slices.Equal(a.at[i].locs, locs) {
			return a.at[i].answer
		}
	}
	return nil
}

// drop forgets the answers for a function. The caller holds the lock of the table, so
// that no call learns an answer at the same time.
func (k *known[R]) drop(function string) {
	if functions := k.functions.Load(); functions != nil {
		if f := (*functions)[function]; f != nil {
			f.answers.Store(nil)
		}
	}
}

// add remembers an answer that was found when ownVersion had the value own.
func (k *known[R]) add(q *Query, own uint64, found *answer[R], copied int) {
	k.mu.Lock()
	defer k.mu.Unlock()
	f := k.function(q.Function, copied)
	if f == nil {
		return
	}
	next := &answers[R]{ownVersion: own}
	if a := f.answers.Load(); a != nil && a.ownVersion >= own {
		if a.ownVersion > own || a.find(q.Locs) != nil || !a.hasRoom(q.Locs) {
			return // another call was first, or there is no room
		}
		next.plain, next.at = a.plain, slices.Clip(a.at)
	}
	if len(q.Locs) == 0 {
		next.plain = found
	} else {
		next.at = append(next.at, answerAt[R]{cloned(q.Locs), found}) // clones, since the locs are part of a whole message
	}
	f.answers.Store(next)
}

// function returns the entry of a function, or nil if there is no room for it. The
// caller holds mu.
func (k *known[R]) function(name string, copied int) *knownFunction[R] {
	var before map[string]*knownFunction[R]
	if p := k.functions.Load(); p != nil {
		before = *p
	}
	k.copied += copied
	if f := before[name]; f != nil && k.copied <= maxCopied {
		return f
	}
	full := len(before) >= maxKnown
	if k.missed++; full && k.missed < 16*maxKnown {
		return nil // copying a large map for each call would cost more than it saves
	}
	if full || k.copied > maxCopied {
		before, k.copied = nil, copied
	}
	k.missed = 0
	after := make(map[string]*knownFunction[R], len(before)+1)
	maps.Copy(after, before)
	f := new(knownFunction[R])
	after[strings.Clone(name)] = f
	k.functions.Store(&after)
	return f
}

// learn finds the places for a query, and remembers them. It returns nil if there are
// none: a caller that asks for functions that do not exist must cost no memory. It also
// returns nil if there are so many places that it is better to choose from a few of
// them.
func (t *Table[R]) learn(q *Query) *answer[R] {
	version := t.known.ownVersion.Load() // read first, so that a later change of this node's offers makes the answer void
	own := t.home.Offer(q.Function, q.Locs)
	t.mu.RLock() // held until the answer is remembered, so that a later change of the table drops it
	defer t.mu.RUnlock()
	var groups []group[R]
	if e := t.functions[q.Function]; e != nil {
		if e.all.count > maxLearned {
			return nil
		}
		if groups = t.search(nil, e, q.Locs, maxLearned+1); len(groups) > maxLearned {
			return nil
		}
	}
	a := &answer[R]{candidates: candidatesOf(groups)}
	if a.candidates.n == 0 && own.Place == nil {
		return nil
	}
	a.rival = rivalOf(own, &a.candidates, q.Locs)
	t.known.add(q, version, a, a.candidates.gather())
	return a
}
