package main

import (
	"slices"
	"testing"
	"time"
)

// entered returns an entrant that made so many calls in each round, with one second of CPU time.
func entered(name string, as role, calls ...int) entrant {
	e := entrant{name: name, role: as}
	for _, n := range calls {
		e.samples = append(e.samples, sample{Calls: n, Elapsed: time.Second, Server: usage{CPU: time.Second}})
	}
	return e
}

func TestRaceComparesWithBestPeer(t *testing.T) {
	r := race{entrants: []entrant{
		entered(cborSubject, subjectRole, 400, 200),
		entered(cborSubject, otherBuildRole, 600, 300),
		entered("eliminated", peerRole, 155), // its only round was a fast one
		entered("second", peerRole, 190, 90),
		entered("first", peerRole, 200, 100),
		entered(limit.name, limitRole, 1000),
	}}
	for _, row := range []struct {
		load     task
		subjects role
		want     []string
	}{
		{busyConnection, subjectRole, []string{"row", "calls/s", "first", "150", "2.00 ×", none, "5.00 ×"}},
		{busyConnection, otherBuildRole, []string{"row", "calls/s", "first", "150", "3.00 ×", none, "5.00 ×"}},
		{fixedRate, subjectRole, []string{"row", "CPU, µs", "first", "7,500", "0.50 ×", none, "0.20 ×"}},
	} {
		r.load = row.load
		if got := r.ratioCells("row", row.subjects); !slices.Equal(got, row.want) {
			t.Errorf("got %q, want %q", got, row.want)
		}
	}
}

func TestRaceFinalists(t *testing.T) {
	r := race{entrants: []entrant{
		entered(cborSubject, subjectRole, 1),
		entered("best", peerRole, 100),
		entered("close", peerRole, 81),
		entered("slow", peerRole, 79),
		entered(limit.name, limitRole, 1000),
	}}
	var got []string
	for _, e := range r.entrants {
		if r.isFinalist(e) {
			got = append(got, e.name)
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
