package cluster

import (
	"slices"
	"strings"
	"testing"
	"time"
)

func TestCountCrashes(t *testing.T) {
	type process struct {
		name, urls  string
		state       MemberState
		seen, since int64 // seconds
		want        int
	}
	const now = 1000
	for name, processes := range map[string][]process{
		"same URL":  {{"a1", "u", MemberDead, 900, 910, 0}, {"a2", "u", MemberDead, 911, 920, 0}, {"a3", "u", MemberAlive, 921, 921, 2}},
		"same name": {{"a", "u", MemberDead, 900, 910, 0}, {"a", "v", MemberDead, 905, 920, 0}, {"a", "", MemberDead, 921, 930, 3}},
		"URL before name": {
			{"a", "u", MemberDead, 0, 910, 0}, {"a", "v", MemberLeft, 1, 920, 0}, {"a", "u", MemberDead, 921, 930, 2},
		},
		"rolling restart": {{"a", "u", MemberLeft, 0, 910, 0}, {"a", "u", MemberLeft, 911, 920, 0}, {"a", "u", MemberAlive, 921, 921, 0}},
		"restart in a loop": {
			{"a", "u", MemberDead, 0, 910, 0}, {"a", "u", MemberLeft, 911, 920, 0}, {"a", "u", MemberDead, 921, 930, 2},
		},
		"different nodes":  {{"a", "", MemberDead, 900, 910, 1}, {"b", "", MemberDead, 911, 920, 1}, {"c", "u", MemberAlive, 921, 921, 0}},
		"replicas":         {{"a", "u", MemberDead, 0, 910, 1}, {"a", "v", MemberDead, 1, 910, 1}, {"a", "w", MemberAlive, 2, 2, 0}},
		"old crash":        {{"a", "u", MemberDead, 0, 399, 0}, {"a", "u", MemberDead, 400, 401, 0}, {"a", "u", MemberAlive, 402, 402, 1}},
		"suspect":          {{"a", "u", MemberSuspect, 0, 990, 0}},
		"replaced suspect": {{"a", "u", MemberSuspect, 0, 990, 0}, {"a", "v", MemberAlive, 991, 991, 1}},
	} {
		members := make([]MemberInfo, len(processes))
		var runs []run
		for i, p := range slices.Backward(processes) {
			members[i] = MemberInfo{Name: p.name, URLs: strings.Fields(p.urls), State: p.state, Incarnation: p.seen, Since: time.Unix(p.since, 0)}
			runs = append(runs, run{&members[i], time.Unix(p.seen, 0)})
		}
		countCrashes(runs, time.Unix(now, 0))
		for i, p := range processes {
			if got := members[i].RecentCrashes; got != p.want {
				t.Errorf("%s: process %d has %d crashes, want %d", name, i, got, p.want)
			}
		}
	}
}
