package main

import (
	"encoding/json"
	"errors"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/internal/testkit"
)

func TestRoundTrips(t *testing.T) {
	trips := roundTrips{Node: "n\x1b1"}
	if got, want := trips.text(), "\n0 calls to n\\x1b1, 0 succeeded, 0% lost"; got != want {
		t.Errorf("of none: %q, want %q", got, want)
	}
	for _, r := range []roundTrip{{MS: 2}, {MS: 4}, {err: errors.New("gone")}, {MS: 4}, {MS: 4}, {MS: 5}, {MS: 5}, {MS: 7}, {MS: 9}} {
		trips.add(&r)
		if r.Seq != trips.Sent {
			t.Errorf("call %d has the number %d", trips.Sent, r.Seq)
		}
	}
	want := "\n9 calls to n\\x1b1, 8 succeeded, 11.1% lost\nround trip min/avg/max/mdev = 2.000/5.000/9.000/2.000 ms"
	if diff := cmp.Diff(want, trips.text()); diff != "" {
		t.Errorf("(-want +got):\n%s", diff)
	}
}

func TestPing(t *testing.T) {
	url := startNode(t, nil)
	for _, node := range [][]string{nil, {"node-1"}, {"--node", "node-1"}} {
		got := execute(t.Context(), "", append([]string{"ping", "--url", url, "-c", "3", "-i", "1ms"}, node...)...)
		lines := strings.Split(got.out, "\n")
		if got.status != exitOK || got.err != "" || len(lines) != 7 || !strings.HasPrefix(lines[2], "node-1: seq=3 time=") ||
			lines[4] != "3 calls to node-1, 3 succeeded, 0% lost" || !strings.HasPrefix(lines[5], "round trip min/avg/max/mdev = ") {
			t.Errorf("%q: %+v", node, got)
		}
	}

	got := execute(t.Context(), "", "ping", "--url", url, "-c", "2", "-i", "0", "-o", "json")
	lines := strings.Split(strings.TrimSpace(got.out), "\n")
	var trip roundTrip
	var trips roundTrips
	if got.status != exitOK || len(lines) != 3 || json.Unmarshal([]byte(lines[1]), &trip) != nil || json.Unmarshal([]byte(lines[2]), &trips) != nil ||
		trip.Seq != 2 || !testkit.Measured(trip.MS) || trips.Answered != 2 || !testkit.Measured(trips.Min) || trips.Min > trips.Avg || trips.Avg > trips.Max {
		t.Errorf("in JSON: %+v", got)
	}
}

func TestPingRejected(t *testing.T) {
	url := startNode(t, nil)
	missing := parseFailure(t, exitNotExecuted, execute(t.Context(), "", "ping", "--url", url, "-o", "json", "node-2"))
	if missing.Error.Code != int(mpreg.Unavailable) {
		t.Errorf("a node that does not exist: %+v", missing)
	}
	for want, args := range map[string][]string{
		"mpreg: --node and the <node> argument specify different nodes\n": {"a", "--node", "b"},
		"mpreg: expected a node name or ID, got the URL ws://a:1; ":       {"ws://a:1"},
		"mpreg: --count: ": {"-c", "-1"},
	} {
		got := execute(t.Context(), "", append([]string{"ping", "--url", url}, args...)...)
		if got.status != exitUsage || !strings.HasPrefix(got.err, want) {
			t.Errorf("%q: %+v, want an error that begins with %q", args, got, want)
		}
	}
}
