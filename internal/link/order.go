package link

import (
	"math/rand/v2"
	"slices"
)

// urlOrder decides the order in which a [Dialer] tries its URLs. The first connection follows
// the configured order. Later ones choose at random, because the clients of a lost server
// probably share the list and would all move to the same other server.
//
// URLs that were tried come last. So an unresponsive one does not delay the next failover, and
// a series of short-lived links visits every URL before it repeats one.
type urlOrder struct {
	// urls lists all URLs in the configured order.
	urls []string
	// last lists the URLs that the last successful attempt tried, ending with the URL that connected.
	last []string
	// tried lists the URLs of all successful attempts, starting with the attempt that opened the last stable link. The
	// least recently tried URL is first.
	tried []string
}

// next returns the URLs for an attempt.
func (o *urlOrder) next() []string {
	untried := without(o.urls, o.tried)
	if len(o.tried) > 0 {
		shuffle(untried)
	}
	return append(untried, o.tried...)
}

// connected records the URLs that a successful attempt has tried.
func (o *urlOrder) connected(tried []string) {
	o.last = tried
	o.tried = append(without(o.tried, tried), tried...)
}

// markStable records that the last link was stable; see stableAfter. It forgets the attempts before the one that opened
// this link, because the servers that failed then may have recovered.
func (o *urlOrder) markStable() { o.tried = o.last }

// shuffleAddresses returns a host's addresses in random order. Each position keeps its address
// family, because the client may be unable to reach one of the families.
func shuffleAddresses(addresses []string) []string {
	families := make(map[bool][]string)
	for _, a := range addresses {
		families[isIPv6(a)] = append(families[isIPv6(a)], a)
	}
	for _, family := range families {
		shuffle(family)
	}
	shuffled := make([]string, len(addresses))
	for i, a := range addresses {
		family := families[isIPv6(a)]
		shuffled[i] = family[0]
		families[isIPv6(a)] = family[1:]
	}
	return shuffled
}

// without returns a new slice with the elements of list that are not in excluded.
func without(list, excluded []string) []string {
	return slices.DeleteFunc(slices.Clone(list), func(s string) bool { return slices.Contains(excluded, s) })
}

func shuffle(list []string) {
	rand.Shuffle(len(list), func(i, j int) { list[i], list[j] = list[j], list[i] })
}
