package mpregprom

import (
	"slices"
	"strings"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/mpreg/mpreg"
)

var restartedDesc = prometheus.NewDesc("mpreg_members_restarted",
	"Suspect or dead members whose URLs a newer node has taken over.", nil, nil)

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
