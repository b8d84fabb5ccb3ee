package cluster

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"github.com/mpreg/mpreg/internal/health"
)

// Each process of a node is a member with its own ID, so a crash loop is a series of dead members. Gossip remembers
// dead members for as long as their crashes are recent, and nothing else needs to be stored or sent.

// maxDetectionDelay is how long after the start of its successor a process may be found gone. Members that were both
// alive for longer are replicas that share a name or URL.
const maxDetectionDelay = 30 * time.Second

// A run is one process of a node.
type run struct {
	*MemberInfo

	// seen is when this node learned of the process. Unlike the incarnation it is by the local clock, as Since is.
	seen time.Time
}

// countCrashes sets RecentCrashes for the latest run of each node. It sorts runs by start time. Each run takes over the
// count of its predecessor, and adds one if it has died recently. For example, two dead runs and a live one
// at one URL get the counts 0, 0, 2.
func countCrashes(runs []run, now time.Time) {
	slices.SortFunc(runs, func(a, b run) int {
		return cmp.Or(cmp.Compare(a.Incarnation, b.Incarnation), strings.Compare(a.ID, b.ID))
	})
	var ended []run // runs that are not alive and have no successor so far, oldest first
	for _, r := range runs {
		if i := predecessor(ended, r); i >= 0 {
			previous := ended[i]
			ended = slices.Delete(ended, i, i+1)
			r.RecentCrashes = previous.RecentCrashes
			previous.RecentCrashes = 0
			if previous.State == MemberSuspect && previous.isRecent(now) { // its successor confirms the suspicion
				r.RecentCrashes++
			}
		}
		if r.State == MemberDead && r.isRecent(now) {
			r.RecentCrashes++
		}
		if r.State != MemberAlive {
			ended = append(ended, r)
		}
	}
}

// predecessor returns the index of the run that r has succeeded, or -1. It prefers the latest run with r's URLs, and
// then the latest with r's name. Both are needed: a default name changes at each start, and a container's address may
// change too.
func predecessor(ended []run, r run) int {
	named := -1
	for i, e := range slices.Backward(ended) {
		if e.Since.Sub(r.seen) > maxDetectionDelay {
			continue // e ran concurrently with r, so it is a replica
		}
		switch {
		case len(r.URLs) > 0 && slices.Equal(e.URLs, r.URLs):
			return i
		case named < 0 && e.Name == r.Name:
			named = i
		}
	}
	return named
}

func (r run) isRecent(now time.Time) bool { return now.Sub(r.Since) <= health.CrashWindow }
