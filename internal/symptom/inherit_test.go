package symptom

import (
	"slices"
	"testing"

	"github.com/mpreg/mpreg/internal/cluster"
	"github.com/mpreg/mpreg/internal/registry"
)

func TestOnlyOlderNodesWithTheSameWorkAreAsked(t *testing.T) {
	member := func(id string, started int64, loc string, resources ...string) cluster.ListedMember {
		functions := []registry.FunctionInfo{{Name: "f", Locs: []string{loc}}}
		info := cluster.MemberInfo{ID: id, Incarnation: started * 1000, Resources: resources, Functions: functions}
		return cluster.ListedMember{MemberInfo: info}
	}
	var got []string
	for _, m := range olderPeers([]cluster.ListedMember{
		member("older", 20, "small"), member("oldest", 10, "small"), member("self", 100, "small"),
		member("same deployment", 90, "small"), member("other model", 0, "large"), member("other hardware", 0, "small", "gpu"),
	}, "self") {
		got = append(got, m.ID)
	}
	if want := []string{"oldest", "older"}; !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}
