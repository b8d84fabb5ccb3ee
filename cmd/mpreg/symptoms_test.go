package main

import (
	"regexp"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/mpreg/mpreg"
)

// A sample is what a node reports one second after it reported before.
type sample struct {
	before, now []mpreg.Activity
	recent      []mpreg.RequestRecord
}

func recentOf(function, node string, code mpreg.Code, message string, age time.Duration, locs ...string) mpreg.RequestRecord {
	return mpreg.RequestRecord{Code: code, Error: &mpreg.ErrorRecord{
		Function: function, Locs: locs, Node: node, Message: message, Count: 1, Time: time.Now().Add(-age),
	}}
}

// problemsOf returns the problems of the nodes a, b and so on. Each provides what has run on it.
func problemsOf(samples ...sample) *overview {
	var members []member
	var before, now []reading
	start := time.Now()
	for i, n := range samples {
		m := member{ID: string(rune('a' + i)), Name: string(rune('a' + i)), State: "alive"}
		for _, a := range n.now {
			if len(a.Took) > 0 {
				m.Functions = append(m.Functions, offer{Name: a.Name, Locs: a.Locs})
			}
		}
		members = append(members, m)
		before = append(before, reading{at: start, status: status{CPUs: 1}, activity: n.before})
		now = append(now, reading{at: start.Add(time.Second), status: status{CPUs: 1}, activity: n.now, recent: n.recent})
	}
	var s survey
	s.compare(members, before)
	return s.compare(members, now)
}

func TestProblems(t *testing.T) {
	type list = []mpreg.Activity
	shard := func(loc string, took []int64) mpreg.Activity {
		return mpreg.Activity{Name: "search", Locs: []string{loc}, Took: took}
	}
	fast, slow := []int64{4: 10}, []int64{19: 10}
	recovered := list{shard("1", fast), shard("2", []int64{4: 3, 19: 10}), shard("3", fast)}
	stillSlow := list{shard("1", fast), shard("2", slow), shard("3", fast)}
	lost := func(reason string, ms float64) sample {
		return sample{now: list{{Name: "search", Locs: []string{"6"}, Lost: reason, LostNode: "b", LostMS: ms}}}
	}
	junk := func(name string) mpreg.Activity {
		return mpreg.Activity{Name: name, Errors: 1, Unroutable: 1, Unknown: name != ""}
	}
	for name, test := range map[string]struct {
		samples []sample
		want    string
	}{
		"errors of several kinds": {[]sample{
			{now: list{{Name: "pay", Errors: 9, Rejected: 3, TimedOut: 4}}, recent: []mpreg.RequestRecord{
				recentOf("pay", "c", mpreg.InvalidArgument, "want 1 argument", 0), recentOf("pay", "c", mpreg.DeadlineExceeded, "too late", time.Second),
				recentOf("pay", "b", 2001, "card refused", 2*time.Second),
			}},
			{now: list{{Name: "pay", Took: fast, Failed: 2}}}, {now: list{{Name: "pay", Took: fast, Failed: 4}}},
		}, "pay on b: 2.0 errors/s\n  card refused\npay: 3.0 errors/s (3.0 rejected)\n  want 1 argument\npay on c: 4.0 errors/s (4.0 timed out)\n  too late"},
		"a crashed worker": {
			[]sample{lost("unregistered", 5000), lost("disconnected", 6000), lost("unregistered", 4000)},
			"search at 6: no provider for 6.0s: its worker on node b disconnected",
		},
		"unknown names": {
			[]sample{{now: list{junk(""), junk("j1"), junk("j2"), junk("j3"), {Name: "pay", Took: fast, Failed: 2, Errors: 2}}}},
			"pay on a: 2.0 errors/s\n(unknown): no node provides (other), j1, j2 and 1 more; 4.0 errors/s (4.0 unroutable)",
		},
		"shards of different slowness": {
			[]sample{{now: list{shard("1", fast), shard("2", slow), shard("3", fast), shard("4", fast)}}, {now: list{shard("6", []int64{14: 10})}}},
			"search at 2 on a: slow: p50 is 393ms, elsewhere 12µs\nsearch at 6 on b: slow: p50 is 12ms, elsewhere 12µs",
		},
		"an idle shard that has recovered": {[]sample{{before: recovered, now: recovered}}, ""},
		"an idle shard that was never fast": {
			[]sample{{before: stillSlow, now: stillSlow}}, "search at 2 on a: slow: p50 is 393ms, elsewhere 12µs (in earlier calls)",
		},
		"an earlier call without a provider": {[]sample{
			{now: list{shard("6", fast)}, recent: []mpreg.RequestRecord{recentOf("search", "a", mpreg.NotFound, "no provider", 2*time.Minute, "5")}},
			{now: list{shard("5", fast)}},
		}, "search at 5: failed AGE ago\n  no provider"},
	} {
		t.Run(name, func(t *testing.T) {
			got := plainPicture(problemsOf(test.samples...).problemRows(unbounded))
			got = regexp.MustCompile(`failed \S+ ago`).ReplaceAllString(got, "failed AGE ago")
			if diff := cmp.Diff(test.want, got); diff != "" {
				t.Errorf("(-want +got):\n%s", diff)
			}
		})
	}
}

func TestWithoutRestarted(t *testing.T) {
	at := func(id, state, url string, since int64) member {
		return member{ID: id, Name: "same", State: state, URLs: []string{url}, Since: time.Unix(since, 0)}
	}
	var got []string
	for _, m := range withoutRestarted([]member{
		at("back", "alive", "a", 1), at("old", "dead", "a", 2), at("old", "dead", "b", 1), at("again", "dead", "b", 2), at("gone", "dead", "c", 1),
	}) {
		got = append(got, m.ID)
	}
	if diff := cmp.Diff([]string{"back", "again", "gone"}, got); diff != "" {
		t.Errorf("(-want +got):\n%s", diff)
	}
}
