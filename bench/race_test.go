package main

import (
	"slices"
	"testing"
	"time"
)

// entered returns the result of so many calls in each round, with one second of CPU time.
func entered(name string, calls ...int) *result {
	var samples series
	for _, n := range calls {
		samples = append(samples, sample{Calls: n, Elapsed: time.Second, Server: usage{CPU: time.Second}})
	}
	return &result{name, []series{samples}}
}

func TestRaceComparesWithBestPeer(t *testing.T) {
	results := []*result{
		entered(cborSubject, 400, 200),
		entered(otherBuildLabel, 600, 300),
		entered("eliminated", 155), // its only round was a fast one
		entered("second", 190, 90),
		entered("first", 200, 100),
		entered(limit.name, 1000),
	}
	for _, row := range []struct {
		load  task
		build int
		want  []string
	}{
		{busyConnection, 0, []string{"row", "calls/s", "first", "150", "2.00 ×", none, "5.00 ×"}},
		{busyConnection, 1, []string{otherBuildLabel, "calls/s", "first", "150", "3.00 ×", none, "5.00 ×"}},
		{fixedRate, 0, []string{"row", "CPU, µs", "first", "7,500", "0.50 ×", none, "0.20 ×"}},
	} {
		m := race("row", row.load)
		m.results = results
		if got := ratioCells(inEachBuild([]match{m})[row.build]); !slices.Equal(got, row.want) {
			t.Errorf("got %q, want %q", got, row.want)
		}
	}
}

func TestRaceFinalists(t *testing.T) {
	m := race("row", busyConnection)
	m.results = []*result{entered(cborSubject, 1), entered("best", 100), entered("close", 81), entered("slow", 79), entered(limit.name, 1000)}
	var got []string
	for _, r := range m.results {
		if m.isFinalist(m, r) {
			got = append(got, r.name)
		}
	}
	if want := []string{cborSubject, "best", "close"}; !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestCallersAndConnections(t *testing.T) {
	for _, row := range []struct {
		peer peer
		load task
		want int
	}{
		{limit, task{Callers: 4, Size: 40 << 10}, 1},
		{limit, task{Callers: 4, Connections: 3, Timeout: callTimeout}, 3},
		{dRPC, task{Callers: 4, Rate: 5000}, 4},
	} {
		c := startContender(t, row.peer.contender(messageMethod))
		row.load.Operation = echoOperation
		row.load.Span = time.Millisecond
		if s, err := c.run(t.Context(), row.load); err != nil || s.Calls == 0 || len(c.open) != row.want {
			t.Errorf("%s, %+v: %d calls on %d connections, %v; want %d connections", row.peer.name, row.load, s.Calls, len(c.open), err, row.want)
		}
	}
}
