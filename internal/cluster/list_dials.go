package cluster

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/mpreg/mpreg/internal/config"
	"github.com/mpreg/mpreg/internal/gossip"
)

// This file reports on seeds and failing connections, for the node's status.

// Seed mirrors mpreg.Seed.
type Seed struct {
	URL           string  `json:"url"`
	Node          string  `json:"node,omitempty"`
	Error         string  `json:"error,omitempty"`
	NextAttemptMS float64 `json:"next_attempt_ms,omitempty"`
}

// Seeds returns the status of each seed, with URL queries redacted.
func (ls *Listing) Seeds() []Seed {
	ls.table.mu.Lock()
	defer ls.table.mu.Unlock()
	list := ls.seeds.list()
	for i := range list {
		if ls.table.machine == nil {
			break
		}
		if id := ls.table.linkedAt(list[i].URL); id != "" { // the seed may have dialed this node since the last attempt
			list[i].Node = id
			list[i].Error = ""
		}
		if IsSelf(ls.seeds.outcomes[list[i].URL].err) { // not an error, since all nodes may share one list of seeds
			list[i].Node = ls.node.ID
			list[i].Error = ""
		}
		if at, planned := ls.table.machine.NextDial(list[i].URL); planned {
			list[i].NextAttemptMS = float64(max(at-time.Since(ls.table.epoch), time.Millisecond).Microseconds()) / 1e3
		}
	}
	for i := range list {
		seed := &list[i]
		seed.Error = config.RedactQuery(seed.Error, seed.URL)
		seed.URL = config.RedactQuery(seed.URL, seed.URL)
	}
	return list
}

// A FailingDial is a seed or a live member that the node keeps failing to connect to, or to stay connected to.
type FailingDial struct {
	Peer, Cause string

	// MayBeStale marks a seed that is out of reach, and that a lookup has returned. DNS and registries keep listing a
	// replaced node for a while.
	MayBeStale bool
}

// FailingDials returns the seeds and members to which connections keep failing, sorted by peer. A seed is listed as
// soon as its last dial or lookup has failed, and a member only after repeatedFailures.
func (ls *Listing) FailingDials() (list []FailingDial) {
	seeds := ls.Seeds()
	live := make(map[string]bool) // whether an alive member advertises a URL
	ls.table.mu.Lock()
	for _, m := range ls.table.members {
		for _, url := range m.urls {
			live[url] = live[url] || m.state == gossip.Alive
		}
		if m.keepsFailing() {
			cause := fmt.Sprintf("%v (it advertises %s)", m.dialErr, m.urls[0])
			list = append(list, FailingDial{Peer: m.name, Cause: config.RedactQuery(cause, m.urls[0])})
		} else if m.state == gossip.Alive && m.breaks.repeated() {
			cause := fmt.Sprintf("%d were lost, the last with: %v", m.breaks.count, m.breaks.cause)
			list = append(list, FailingDial{Peer: m.name, Cause: cause})
		}
	}
	mayBeStale := make(map[string]bool) // by redacted URL, as in seeds
	for url := range ls.seeds.hosts {
		mayBeStale[config.RedactQuery(url, url)] = ls.seeds.outcomes[url].rejection == "" && !slices.Contains(ls.seeds.fixed, url)
	}
	ls.table.mu.Unlock()
	for _, seed := range seeds {
		if seed.Error != "" && !live[seed.URL] { // a member's URL is not dialed as a seed
			list = append(list, FailingDial{Peer: "the seed " + seed.URL, Cause: seed.Error, MayBeStale: mayBeStale[seed.URL]})
		}
	}
	slices.SortFunc(list, func(a, b FailingDial) int { return strings.Compare(a.Peer, b.Peer) })
	return list
}

// keepsFailing reports whether m is alive, but several recent dials have failed. memberTable.mu must be held.
func (m *Member) keepsFailing() bool {
	dialable := m.known && m.state == gossip.Alive && len(m.urls) > 0
	return dialable && m.Link() == nil && m.dialFailures >= repeatedFailures && time.Since(m.retryAt) < recentFailure
}

// Connections to a member count as failing after repeatedFailures failures, if the last is less than recentFailure ago.
const (
	repeatedFailures = 3
	recentFailure    = 2 * time.Minute
)

// breaks counts the recent failures of established connections to a member. The zero value has none.
type breaks struct {
	count int
	last  time.Time
	cause error
}

func (b *breaks) add(cause error) {
	if time.Since(b.last) >= recentFailure {
		b.count = 0
	}
	b.count++
	b.last = time.Now()
	b.cause = cause
}

func (b *breaks) repeated() bool {
	return b.count >= repeatedFailures && time.Since(b.last) < recentFailure
}
