package gossip_test

import (
	"slices"
	"testing"
	"time"

	"github.com/mpreg/mpreg/internal/gossip"
	"github.com/mpreg/mpreg/internal/wire"
)

func urlsOf(prefix string, nodes []string) (urls []string) {
	for _, id := range nodes {
		urls = append(urls, urlOf(prefix+id))
	}
	return urls
}

// withSeeds returns a machine that has made its first dials.
func withSeeds(urls ...string) *fixture {
	l := newFixture("self")
	l.m.SetSeeds(l.now, urls)
	l.advance(time.Microsecond)
	return l
}

// dialedSeeds returns the distinct seeds of the dials that are recorded.
func (l *fixture) dialedSeeds() (urls []string) {
	for _, d := range l.out.Dials {
		if d.Seed != "" && !slices.Contains(urls, d.Seed) {
			urls = append(urls, d.Seed)
		}
	}
	return urls
}

// joinThrough ends the first dials, each at the node that its URL names. The first of nodes then lists the others.
func (l *fixture) joinThrough(nodes []string) {
	l.link(nodes[0])
	for _, d := range l.out.Dials {
		result := gossip.DialResult{Outcome: gossip.Refused}
		for _, id := range nodes {
			if d.Seed == urlOf(id) || d.Seed == urlOf("ip-"+id) {
				result = gossip.DialResult{Outcome: gossip.Linked, Node: id}
			}
		}
		l.m.DialDone(l.now, d, result)
	}
	l.advance(20 * millisecond)
	g := arrivalsOf(nodes...)
	g.Digest = new(wire.Digest)
	l.deliver(nodes[0], g)
	l.advance(10 * millisecond)
}

func TestOnlyManySeedsAreSampled(t *testing.T) {
	for seeds, want := range map[int]int{3: 3, 24: 24, 64: 64, 65: 8, 200: 8} {
		if got := len(withSeeds(urlsOf("", ids(seeds))...).dialedSeeds()); got != want {
			t.Errorf("%d seeds: %d were dialed at once, want %d", seeds, got, want)
		}
	}
}

func TestSeedsOfKnownMembersAreNotDialed(t *testing.T) {
	l := withSeeds(urlsOf("", ids(200))...)
	l.joinThrough(ids(200))
	l.advance(2 * second)
	if got := len(l.dialedSeeds()); got != 8 {
		t.Errorf("%d seeds were dialed, want 8", got)
	}
}

func TestAllSeedsAreDialedIfSampleFails(t *testing.T) {
	for name, fail := range map[string]func(*fixture){
		"refused": func(l *fixture) {
			for _, d := range l.out.Dials {
				l.m.DialDone(l.now, d, gossip.DialResult{Outcome: gossip.Refused})
			}
			l.advance(time.Microsecond)
		},
		"unanswered":    func(l *fixture) { l.advance(250 * millisecond) },
		"small cluster": func(l *fixture) { l.joinThrough([]string{"x", "y"}) },
		"silent peer": func(l *fixture) {
			l.link("x")
			l.advance(250 * millisecond)
		},
	} {
		l := withSeeds(urlsOf("", ids(200))...)
		fail(l)
		if got := len(l.dialedSeeds()); got != 200 {
			t.Errorf("%s: %d seeds were dialed, want 200", name, got)
		}
	}
}

func TestSeedOfAnotherGroupIsDialedAfterJoining(t *testing.T) {
	others := urlsOf("other-", ids(16))
	l := withSeeds(slices.Concat(urlsOf("", ids(200)), others)...)
	l.joinThrough(ids(200))
	for _, url := range others {
		if !slices.Contains(l.dialedSeeds(), url) {
			t.Errorf("%s was not dialed", url)
		}
	}
}

// In Kubernetes, the seeds are IP addresses and the nodes advertise names.
func TestUnrecognizedSeedsAreDialedInTurn(t *testing.T) {
	l := withSeeds(urlsOf("ip-", ids(200))...)
	l.joinThrough(ids(200))
	l.advance(3 * second)
	if got := len(l.dialedSeeds()); got > 16 {
		t.Errorf("%d seeds were dialed while joining, want at most 16", got)
	}
	l.advance(200 * second)
	if got := len(l.dialedSeeds()); got != 200 {
		t.Errorf("%d seeds were dialed in the end, want 200", got)
	}
}

func TestSeedsThatDoNotMatchMembersAreDialedAtOnce(t *testing.T) {
	for name, seeds := range map[string][]string{
		"advertised":      slices.Concat(urlsOf("", ids(200)), urlsOf("other-", ids(30))),
		"more addresses":  urlsOf("ip-", ids(210)),
		"fewer addresses": urlsOf("ip-", ids(210)[100:]),
	} {
		l := withSeeds(seeds...)
		l.joinThrough(ids(200))
		got := l.dialedSeeds()
		if slices.ContainsFunc(seeds[len(seeds)-10:], func(url string) bool { return !slices.Contains(got, url) }) {
			t.Errorf("%s: the %d seeds that were dialed lack some of the other group", name, len(got))
		}
	}
}

func TestStopDeferringSeeds(t *testing.T) {
	seeds := urlsOf("ip-", ids(200))
	for name, before := range map[string]func(*fixture){
		"before the lookup": func(*fixture) {},
		"during the sample": func(l *fixture) { l.m.SetSeeds(l.now, seeds) },
		"after joining": func(l *fixture) {
			l.m.SetSeeds(l.now, seeds)
			l.advance(time.Microsecond)
			l.joinThrough(ids(200))
		},
	} {
		l := newFixture("self")
		before(l)
		l.m.StopDeferringSeeds(l.now)
		l.m.SetSeeds(l.now, seeds)
		l.advance(time.Microsecond)
		if got := len(l.dialedSeeds()); got != 200 {
			t.Errorf("%s: %d seeds were dialed, want 200", name, got)
		}
	}
}

func TestDeferredSeedsGetTheTimeThatTheyHaveLost(t *testing.T) {
	for delay, want := range map[time.Duration]time.Duration{0: 30 * millisecond, second: 250 * millisecond} {
		l := withSeeds(urlsOf("ip-", ids(200))...)
		l.joinThrough(ids(200)) // takes 30 ms
		l.advance(delay)
		l.m.StopDeferringSeeds(l.now)
		if !l.m.AwaitsSeeds(l.now+want-millisecond) || l.m.AwaitsSeeds(l.now+want+millisecond) {
			t.Errorf("%v after joining: seeds that hang are not awaited for %v", delay, want)
		}
	}
}

func TestIsolatedNodeDialsDeferredSeeds(t *testing.T) {
	l := withSeeds(urlsOf("ip-", ids(200))...)
	l.joinThrough(ids(200))
	l.m.LinkDown(l.now, "n000", gossip.Lost)
	l.advance(2 * second)
	if got := len(l.dialedSeeds()); got != 200 {
		t.Errorf("%d seeds were dialed, want 200", got)
	}
}

func TestLaterDeparturesDoNotHastenSeeds(t *testing.T) {
	l := withSeeds(urlsOf("ip-", ids(200))...)
	l.joinThrough(ids(200))
	l.advance(3 * second)
	l.deliver("n000", departuresOf(ids(200)[150:]...))
	l.advance(second)
	if got := len(l.dialedSeeds()); got > 16 {
		t.Errorf("%d seeds were dialed, want at most 16", got)
	}
}

func TestSampleWaitsForListedMembers(t *testing.T) {
	l := withSeeds(urlsOf("", ids(200))...)
	l.link("n000")
	for _, d := range l.out.Dials {
		l.m.DialDone(l.now, d, gossip.DialResult{Outcome: gossip.Linked, Node: "n000"})
	}
	unknown := wire.DigestEntry{Key: 1, Stamp: recordOf("", 1).Stamp, MetadataVersion: 1}
	l.deliver("n000", &wire.Gossip{Digest: &wire.Digest{Buckets: 1<<64 - 1, Entries: []wire.DigestEntry{unknown}}})
	l.advance(100 * millisecond)
	if got := len(l.dialedSeeds()); got != 8 {
		t.Errorf("%d seeds were dialed before the records arrived, want 8", got)
	}
}

func TestSeedsAddedToLargeClusterAreNotSampled(t *testing.T) {
	l := withSeeds(urlOf("n000"))
	l.joinThrough(ids(200))
	l.m.SetSeeds(l.now, urlsOf("ip-", ids(20)))
	l.advance(10 * millisecond)
	if got := len(l.dialedSeeds()); got > 2 { // the first seed, and one that a tick may pick at random
		t.Errorf("%d seeds were dialed, want at most 2", got)
	}
}
