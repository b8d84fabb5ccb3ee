package cluster

import "github.com/mpreg/mpreg/internal/gossip"

// A census counts the members by address and name, so that an event about one member needs no scan of the others. The
// zero value is empty. It is guarded by memberTable.mu.
type census struct {
	listedAt tally // the members that have not left, by address
	aliveAt  tally // the alive members, by address
	named    tally // the alive members, by name
}

// A censusEntry is what a census has counted of one member. The zero value counts for nothing.
type censusEntry struct {
	address, name string
	listed, alive bool
}

// A tally has no entries with a count of 0, so its length is the number of distinct keys.
type tally map[string]int

func (t *tally) add(key string, n int) {
	if *t == nil {
		*t = make(tally)
	}
	(*t)[key] += n
	if (*t)[key] == 0 {
		delete(*t, key)
	}
}

// distinctWith returns the number of distinct keys, counting key whether or not it is one.
func (t *tally) distinctWith(key string) int { return len(*t) + toInt((*t)[key] == 0) }

// update must be called after m has become known or unknown, or a known member's name, URLs or state have changed.
func (c *census) update(m *Member) {
	c.add(m.counted, -1)
	m.counted = censusEntry{
		address: m.ID, name: m.name,
		listed: m.known && m.state != gossip.Left, alive: m.known && m.state == gossip.Alive,
	}
	if len(m.urls) > 0 {
		m.counted.address = m.urls[0]
	}
	c.add(m.counted, 1)
}

func (c *census) add(e censusEntry, n int) {
	if e.listed {
		c.listedAt.add(e.address, n)
	}
	if e.alive {
		c.aliveAt.add(e.address, n)
		c.named.add(e.name, n)
	}
}
