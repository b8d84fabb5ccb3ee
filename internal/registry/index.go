package registry

import (
	"cmp"
	"slices"
	"strings"

	"github.com/mpreg/mpreg/internal/route"
)

// namedOffers are the offers of a registry under one name. There may be one for each of many thousand
// datasets, so that no step goes through all of them but to list them.
type namedOffers struct {
	all []*Offer // the one with the fewest locs first, otherwise in the order in which they came

	// Both are nil until there are more than fewOffers.
	byLocs map[string]*Offer   // by the key of exactly their locs
	having map[string][]*Offer // by one of their locs, in the same order
}

// fewOffers need no index. Most names have one offer, and its index would take more memory than the offer.
const fewOffers = 2

// locsKey returns a text that only an equal list of locs has: a loc has no control characters.
func locsKey(locs []string) string { return strings.Join(locs, "\x00") }

// add adds an offer whose locs no other one has.
func (n *namedOffers) add(o *Offer) {
	n.all = inserted(n.all, o)
	switch {
	case n.byLocs != nil:
		n.index(o)
	case len(n.all) > fewOffers:
		n.byLocs, n.having = make(map[string]*Offer), make(map[string][]*Offer)
		for _, o := range n.all {
			n.index(o)
		}
	}
}

func (n *namedOffers) index(o *Offer) {
	n.byLocs[locsKey(o.Locs)] = o
	for _, loc := range o.Locs {
		n.having[loc] = inserted(n.having[loc], o)
	}
}

// remove removes an offer.
func (n *namedOffers) remove(o *Offer) {
	n.all = without(n.all, o)
	if n.byLocs == nil {
		return
	}
	delete(n.byLocs, locsKey(o.Locs))
	for _, loc := range o.Locs {
		if n.having[loc] = without(n.having[loc], o); len(n.having[loc]) == 0 {
			delete(n.having, loc)
		}
	}
}

// exactly returns the offer with these locs and no others, or nil.
func (n *namedOffers) exactly(locs []string) *Offer {
	if n.byLocs != nil {
		return n.byLocs[locsKey(locs)]
	}
	for _, o := range n.all {
		if slices.Equal(o.Locs, locs) {
			return o
		}
	}
	return nil
}

// compare orders offers by the number of their locs, and then by their age.
func (o *Offer) compare(other *Offer) int {
	return cmp.Or(cmp.Compare(len(o.Locs), len(other.Locs)), cmp.Compare(o.number, other.number))
}

func inserted(list []*Offer, o *Offer) []*Offer {
	i, _ := slices.BinarySearchFunc(list, o, (*Offer).compare)
	return slices.Insert(list, i, o)
}

func without(list []*Offer, o *Offer) []*Offer {
	i, found := slices.BinarySearchFunc(list, o, (*Offer).compare)
	if !found {
		return list
	}
	return slices.Delete(list, i, i+1)
}

// match returns the offer with all of locs that has the fewest others, or nil. common are locs that
// every offer has besides its own.
func (n *namedOffers) match(locs, common []string) *Offer {
	candidates := n.all
	for _, loc := range locs {
		if n.having == nil || slices.Contains(common, loc) {
			continue
		}
		if with := n.having[loc]; len(with) < len(candidates) {
			candidates = with
		}
	}
	var best *Offer
	least := 0
	for _, o := range candidates {
		if best != nil && len(o.Locs)-len(locs) >= least {
			break // those behind have as many locs, or more
		}
		if o.missing(locs, common) > 0 {
			continue
		}
		if surplus := route.ExtraLocs(o.Locs, locs); best == nil || surplus < least {
			best, least = o, surplus
		}
	}
	return best
}
