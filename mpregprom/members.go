package mpregprom

import (
	"cmp"
	"slices"
	"strings"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/mpreg/mpreg"
)

var (
	restartedDesc = prometheus.NewDesc("mpreg_members_restarted",
		"Suspect or dead members whose URLs a newer node has taken over.", nil, nil)
	crashesDesc = prometheus.NewDesc("mpreg_member_recent_crashes",
		"Crashes of another node that this node has seen in the last ten minutes.", []string{"member"}, nil)
)

// maxMembers limits the values of the member label, because every node reports every crashed one.
const maxMembers = 20

func describeMembers(to chan<- *prometheus.Desc) {
	to <- restartedDesc
	to <- crashesDesc
}

func collectMembers(to chan<- prometheus.Metric, members []mpreg.Member) {
	to <- prometheus.MustNewConstMetric(restartedDesc, gauge, float64(restarted(members)))
	for name, n := range crashes(members) {
		to <- prometheus.MustNewConstMetric(crashesDesc, gauge, n, name)
	}
}

// crashes returns the recent crashes of the nodes that have had the most. Nodes that share a name
// get the highest of their counts: a sum would look like a crash loop.
func crashes(members []mpreg.Member) values {
	worstFirst := slices.SortedFunc(slices.Values(members), func(a, b mpreg.Member) int {
		return cmp.Or(cmp.Compare(b.RecentCrashes, a.RecentCrashes), cmp.Compare(a.Name, b.Name))
	})
	v := make(values)
	for i := range worstFirst {
		m := &worstFirst[i]
		if m.RecentCrashes == 0 || len(v) == maxMembers {
			break
		}
		name := stableName(m)
		v[name] = max(v[name], float64(m.RecentCrashes))
	}
	return v
}

// stableName returns a member's name without the part of its ID that a default name ends with,
// which would make a new series of each crash.
func stableName(m *mpreg.Member) string {
	const suffixLength = 6
	return strings.TrimSuffix(m.Name, "-"+m.ID[max(len(m.ID)-suffixLength, 0):])
}

// restarted counts the suspect or dead members that are back under a new ID. Names are no evidence,
// because they need not be unique.
func restarted(members []mpreg.Member) (n int) {
	address := func(m *mpreg.Member) string { return strings.Join(slices.Sorted(slices.Values(m.URLs)), " ") }
	newest := make(map[string]int64) // incarnation by address
	for i := range members {
		m := &members[i]
		newest[address(m)] = max(newest[address(m)], m.Incarnation)
	}
	for i := range members {
		m := &members[i]
		if (m.State == mpreg.MemberSuspect || m.State == mpreg.MemberDead) && len(m.URLs) > 0 && m.Incarnation < newest[address(m)] {
			n++
		}
	}
	return n
}
