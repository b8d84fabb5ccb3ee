package cluster

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"github.com/mpreg/mpreg/internal/health"
)

// Each process of a node is a member with its own ID, so a crash loop is a series of dead members. Gossip remembers those
// for as long as their crashes are recent, and nothing else needs to be stored or sent.

// maxDetectionDelay is how long after the start of its successor a process may be found gone. Members that were both
// alive for longer are replicas that share a name or URL.
const maxDetectionDelay = 30 * time.Second

// A run is one process of a node.
type run struct {
	*MemberInfo
	seen time.Time // when this node learned of it; unlike the incarnation, that is comparable with Since
}

// countCrashes sets RecentCrashes for the latest run of each node. It reorders runs.
func countCrashes(runs []run, now time.Time) {
	slices.SortFunc(runs, func(a, b run) int {
		return cmp.Or(cmp.Compare(a.Incarnation, b.Incarnation), strings.Compare(a.ID, b.ID))
	})
	var ended []run // without a successor so far, oldest first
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

// predecessor returns the index of the run that r has succeeded, or -1. That is the latest with its URLs, or else with
// its name: a node with a default name gets a new one at each start, and one in a container may get a new address.
func predecessor(ended []run, r run) int {
	named := -1
	for i, e := range slices.Backward(ended) {
		switch {
		case e.Since.Sub(r.seen) > maxDetectionDelay:
		case len(r.URLs) > 0 && slices.Equal(e.URLs, r.URLs):
			return i
		case named < 0 && e.Name == r.Name:
			named = i
		}
	}
	return named
}

func (r run) isRecent(now time.Time) bool { return now.Sub(r.Since) <= health.CrashWindow }
