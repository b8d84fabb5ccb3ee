package gossip

import (
	"slices"
	"time"

	"github.com/mpreg/mpreg/internal/wire"
)

// maxLostNodes limits the retained addresses. One working address heals a partition.
const maxLostNodes = 128

// restartPeriod is how long after a departure a successor at the same address is likely. One whose seeds are down
// cannot find the cluster by itself.
const restartPeriod = 2 * time.Minute

// lostNodes holds the addresses of departed and forgotten nodes. After a partition longer
// than tombstoneTTL the sides have forgotten each other, and if the seeds are gone too,
// only these addresses can reconnect them. They also find a node that restarted without
// seeds.
type lostNodes struct {
	urls    [][]string // the URLs of each node
	dialing []string   // the entry being dialed, or nil
}

// addLostNode retains the URLs of r. Eviction is random, so that churn does not displace
// all addresses of a large partition.
func (m *Machine) addLostNode(r *record) {
	if !r.dialable() || slices.ContainsFunc(m.lost.urls, func(urls []string) bool { return slices.Equal(urls, r.urls) }) {
		return
	}
	if len(m.lost.urls) < maxLostNodes {
		m.lost.urls = append(m.lost.urls, r.urls)
		return
	}
	m.lost.urls[m.rand.IntN(maxLostNodes)] = r.urls
}

// dialSuccessor dials the address of a node that has just left, as often as that of a dead node.
func (m *Machine) dialSuccessor() {
	var recent []*record
	for _, r := range m.view.sorted {
		stopped := r.stamp.State == wire.Left && m.links.get(r.id) == nil
		if stopped && m.now-r.since < restartPeriod && r.dialable() && !m.view.replaced(r) {
			recent = append(recent, r)
		}
	}
	if len(recent) == 0 || m.lost.dialing != nil || m.rand.Float64() >= dialProbability(len(recent), m.view.live) {
		return
	}
	m.lost.dialing = recent[m.rand.IntN(len(recent))].urls
	m.out.Dials = append(m.out.Dials, Dial{URLs: slices.Clone(m.lost.dialing)})
}

// dialLostNode occasionally dials a retained address: about once every 15 s across the
// cluster, more often if there are many.
func (m *Machine) dialLostNode() {
	l := &m.lost
	l.urls = slices.DeleteFunc(l.urls, m.view.inUse)
	n := len(l.urls)
	if n == 0 || l.dialing != nil || m.rand.Float64() >= dialProbability(n, m.view.live)/15 {
		return
	}
	l.dialing = l.urls[m.rand.IntN(n)]
	m.out.Dials = append(m.out.Dials, Dial{URLs: slices.Clone(l.dialing)})
}

// lostDialDone drops the dialed address if any node responded, since that node is now
// either known or irrelevant. It keeps the address of a draining node, which is about to
// be replaced.
func (m *Machine) lostDialDone(res DialResult) {
	l, r := &m.lost, m.view.byID[res.Node]
	if res.Outcome != Refused && res.Outcome != NoResponse && (r == nil || r.live()) {
		l.urls = slices.DeleteFunc(l.urls, func(urls []string) bool { return slices.Equal(urls, l.dialing) })
	}
	l.dialing = nil
}
