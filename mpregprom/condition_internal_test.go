package mpregprom

import (
	"strconv"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/mpreg/mpreg"
)

// TestReadings: each number of a status is in one metric, under the right label.
func TestReadings(t *testing.T) {
	s := mpreg.Status{
		Ready: true, InFlight: 2, Queued: 3, Refused: map[string]int64{"links": 4, "draining": 26}, Retries: 5, Hedges: 6, Remakes: 7, RetryBudget: 8,
		LinkKinds:  mpreg.LinkCounts{Clients: 9, JSONClients: 10, Workers: 11, Nodes: 12, Opening: 13},
		Reconnects: 14, LinkBytes: mpreg.ByteCounts{In: 15, Out: 16}, GossipBytes: mpreg.ByteCounts{In: 17, Out: 18},
		Ignoring: map[string]int{"f": 19}, Leases: mpreg.LeaseCounts{Count: 99, MemoryBytes: 20, DiskBytes: 21},
		Members: mpreg.MemberCounts{Alive: 22, Suspect: 23, Dead: 24, Left: 25}, LeftOut: 27, MissingShards: 28, AuditDropped: 29, Isolated: true,
		Certificates:    map[string]time.Time{"node": time.Unix(30, 0), "ca": time.Unix(31, 0)},
		CertificatesDue: map[string]time.Time{"node": time.Unix(32, 0)}, MemoryBytes: 33, CPUSeconds: 34.5, Ejected: make([]string, 35),
		MemoryRejections: 36,
	}
	got := make(map[string]values)
	for _, r := range readings {
		got[r.name] = r.read(&s)
	}
	want := map[string]values{
		"mpreg_ready":                   {"": 1},
		"mpreg_isolated":                {"": 1},
		"mpreg_memory_bytes":            {"": 33},
		"mpreg_cpu_seconds_total":       {"": 34.5},
		"mpreg_requests_in_flight":      {"": 2},
		"mpreg_calls_queued":            {"": 3},
		"mpreg_refusals_total":          {"links": 4, "draining": 26, "in_flight": 0, "in_flight_per_link": 0, "in_flight_bytes": 0, "max_concurrent": 0},
		"mpreg_retries_total":           {"": 5},
		"mpreg_ejected_nodes":           {"": 35},
		"mpreg_hedges_total":            {"": 6},
		"mpreg_remakes_total":           {"": 7},
		"mpreg_left_out_total":          {"": 27},
		"mpreg_missing_shards_total":    {"": 28},
		"mpreg_audit_dropped_total":     {"": 29},
		"mpreg_memory_rejections_total": {"": 36},
		"mpreg_retry_budget":            {"": 8},
		"mpreg_links":                   {"client": 9, "json_client": 10, "worker": 11, "node": 12, "opening": 13},
		"mpreg_reconnects_total":        {"": 14},
		"mpreg_link_bytes_total":        {"in": 15, "out": 16},
		"mpreg_gossip_bytes_total":      {"in": 17, "out": 18},
		"mpreg_ignoring_calls":          {"f": 19},
		"mpreg_held_result_bytes":       {"memory": 20, "disk": 21},
		"mpreg_members":                 {"alive": 22, "suspect": 23, "dead": 24, "left": 25},

		"mpreg_certificate_expiry_timestamp_seconds": {"node": 30, "ca": 31},
		"mpreg_certificate_due_timestamp_seconds":    {"node": 32},
	}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("(-want +got):\n%s", diff)
	}
}

func TestRestarted(t *testing.T) {
	member := func(state mpreg.MemberState, started int64, urls ...string) mpreg.Member {
		return mpreg.Member{Name: "web", State: state, Incarnation: started, URLs: urls}
	}
	const alive, suspect, dead, left = mpreg.MemberAlive, mpreg.MemberSuspect, mpreg.MemberDead, mpreg.MemberLeft
	for name, test := range map[string]struct {
		members []mpreg.Member
		want    int
	}{
		"back":                   {[]mpreg.Member{member(alive, 2, "a", "b"), member(suspect, 1, "b", "a")}, 1},
		"back and then drained":  {[]mpreg.Member{member(dead, 1, "a"), member(left, 2, "a")}, 1},
		"back and crashed again": {[]mpreg.Member{member(dead, 1, "a"), member(dead, 2, "a")}, 1},
		"drained and then dead":  {[]mpreg.Member{member(left, 1, "a"), member(dead, 2, "a")}, 0},
		"another node":           {[]mpreg.Member{member(dead, 1, "a"), member(alive, 2, "b")}, 0},
		"no URLs":                {[]mpreg.Member{member(dead, 1), member(alive, 2)}, 0},
	} {
		if got := restarted(test.members); got != test.want {
			t.Errorf("%s: got %d, want %d", name, got, test.want)
		}
	}
}

func TestCrashes(t *testing.T) {
	members := []mpreg.Member{{Name: "healthy"}, {Name: "web", RecentCrashes: 2}, {Name: "web", RecentCrashes: 1}}
	if diff := cmp.Diff(values{"web": 2}, crashes(members)); diff != "" {
		t.Errorf("(-want +got):\n%s", diff)
	}
	for i := range 2 * maxMembers {
		members = append(members, mpreg.Member{Name: strconv.Itoa(i), RecentCrashes: 1})
	}
	if got := crashes(members); len(got) != maxMembers || got["web"] != 2 {
		t.Errorf("got %v, want %d members including the worst", got, maxMembers)
	}
}

// TestAddIncrease: a total keeps growing when the node forgets an unknown function and sees it again.
func TestAddIncrease(t *testing.T) {
	total := errorCounts{10, 10, 10}
	total.addIncrease(errorCounts{4, 4, 4}, errorCounts{7, 4, 1, 2})
	if want := (errorCounts{13, 10, 11, 2}); total != want {
		t.Errorf("got %v, want %v", total, want)
	}
}
