package symptom

import (
	"math/rand/v2"
	"slices"
)

const (
	// A call is compared with this many before it, and its sizes with those of usualCalls earlier ones.
	neighbors  = 4
	usualCalls = 100
)

// traits are what a successful call can have that few earlier ones had. A node cannot tell a wrong result from a right one,
// but a fault that causes wrong results may also cause one of these.
var traits = [...]struct {
	summary, outcome string
	has              func(n *norms, s *sample) bool
}{
	{"has shorter streams", "end cleanly, far short of the usual number of items", func(n *norms, s *sample) bool {
		return s.Stream && 3*s.Items+2 < 2*n.items.low
	}},
	{"returns much smaller results", "return under a quarter of the usual bytes", func(n *norms, s *sample) bool {
		return !s.Stream && 4*s.Result.Size+8 < n.results.low
	}},
	{"returns much larger results", "return over 8 times the usual bytes", func(n *norms, s *sample) bool {
		return n.results.isFarBelow(s.Result.Size)
	}},
	{"gets much larger arguments", "send over 8 times the usual bytes", func(n *norms, s *sample) bool {
		return n.arguments.isFarBelow(s.Arguments.Size)
	}},
	{"keeps returning the same result", "repeat a result for other arguments, as with a default or stale value", func(n *norms, s *sample) bool {
		return !s.Stream && slices.ContainsFunc(n.latest[:], func(o sample) bool { return o.Result == s.Result && o.Arguments != s.Arguments })
	}},
	{"has a hot key", "repeat a routing key, and so are not spread over its providers", func(n *norms, s *sample) bool {
		return s.Key != 0 && slices.ContainsFunc(n.latest[:], func(o sample) bool { return o.Key == s.Key })
	}},
	{"gets duplicate calls", "repeat the arguments of a call just before", func(n *norms, s *sample) bool {
		return slices.ContainsFunc(n.latest[:], func(o sample) bool { return o.Arguments == s.Arguments })
	}},
}

// norms describe the earlier calls of a function.
type norms struct {
	latest                    [neighbors]sample
	arguments, results, items norm
}

// classify returns the calls of a batch that have each trait.
func (n *norms) classify(batch []*sample) (found [len(traits)][]*sample) {
	for _, s := range batch {
		for i := range traits {
			if traits[i].has(n, s) {
				found[i] = append(found[i], s)
			}
		}
		copy(n.latest[1:], n.latest[:])
		n.latest[0] = *s
	}
	return found
}

func (n *norms) learn(batch []*sample) {
	for _, s := range batch {
		n.arguments.add(s.Arguments.Size)
		if s.Stream {
			n.items.add(s.Items)
		} else {
			n.results.add(s.Result.Size)
		}
	}
}

// A norm is the range that holds most earlier values of a size. Both bounds are 0 until there are enough values.
type norm struct {
	low, high int64
	values    []int64 // a sorted random sample of about the last pastCalls
	seen      int
	random    rand.PCG
}

func (n *norm) add(value int64) {
	n.seen = min(n.seen+1, pastCalls)
	if len(n.values) == usualCalls {
		i := rand.New(&n.random).IntN(n.seen)
		if i >= usualCalls {
			return
		}
		n.values = slices.Delete(n.values, i, i+1)
	}
	i, _ := slices.BinarySearch(n.values, value)
	n.values = slices.Insert(n.values, i, value)
	if count := len(n.values); count >= minBaseline {
		n.low = n.values[count/5]
		n.high = n.values[count*9/10]
	}
}

// isFarBelow ignores sizes that cost nothing.
func (n *norm) isFarBelow(size int64) bool { return n.high > 0 && size > 8*n.high+4096 }
