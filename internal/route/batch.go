package route

import "github.com/mpreg/mpreg/internal/wire"

// batch has what the offers of one catalog, or of one change, share: most have the signature and the locs
// of another. When a partition heals, each node takes in the catalogs of half a cluster at once, and the
// time goes into memory that is not in the cache.
type batch[R any] struct {
	node   *Node
	run    R
	shapes map[string]Shape   // by signature
	sets   map[string]*set[R] // a new set for each key, whose locs the next ones share
	places []Place[R]         // not used yet
	fresh  int                // how many more places will surely be needed
}

func newBatch[R any](n *Node, run R) *batch[R] {
	return &batch[R]{node: n, run: run, shapes: make(map[string]Shape), sets: make(map[string]*set[R])}
}

func (b *batch[R]) shapeOf(signature string) Shape {
	s, ok := b.shapes[signature]
	if !ok {
		s = ShapeOf(signature)
		b.shapes[signature] = s
	}
	return s
}

// newSet returns a set without places. It keeps neither key nor own.
func (b *batch[R]) newSet(f *entry[R], key []byte, own []string) *set[R] {
	if like := b.sets[string(key)]; like != nil {
		return &set[R]{function: f, key: like.key, own: like.own}
	}
	s := &set[R]{function: f, key: string(key), own: cloned(own)}
	b.sets[s.key] = s
	return s
}

// placesAtOnce bounds the places in one allocation, which stays as long as one of them does.
const placesAtOnce = 8

func (b *batch[R]) newPlace() *Place[R] {
	if len(b.places) == 0 {
		b.places = make([]Place[R], min(max(b.fresh, 1), placesAtOnce))
	}
	p := &b.places[0]
	b.places, b.fresh = b.places[1:], b.fresh-1
	return p
}

// placeOf returns the place of a node for an offer. It returns before if the offer has
// not changed, because choices may be reading that place. before is nil if the node had
// none.
func (b *batch[R]) placeOf(o *wire.Offer, before *Place[R]) *Place[R] {
	shape := b.shapeOf(o.Signature)
	if before != nil && before.Idempotent == o.Idempotent && before.Shape == shape {
		return before
	}
	p := b.newPlace()
	p.Node, p.Run, p.Idempotent, p.Shape = b.node, b.run, o.Idempotent, shape
	if before != nil {
		p.Health.ns.Store(before.Health.ns.Load())
		p.Health.averagedAt.Store(before.Health.averagedAt.Load())
		if before.Shape == shape { // else it is another function
			p.Health.failing.Store(before.Health.failing.Load())
		}
	}
	return p
}
