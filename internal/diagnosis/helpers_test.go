package diagnosis_test

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/internal/diagnosis"
)

type (
	node     = diagnosis.Node
	activity = mpreg.Activity
)

var now = time.Date(2030, time.March, 1, 12, 0, 0, 0, time.UTC)

func ago(d time.Duration) time.Time { return now.Add(-d) }

// Buckets of the latency histogram, named after their medians.
const (
	us12  = 4
	ms12  = 14
	ms98  = 17
	ms393 = 19
	s2    = 21
	s25   = 25
)

// took returns a histogram with n calls in one bucket.
func took(n int64, bucket int) []int64 { return append(make([]int64, bucket), n) }

// ran returns the activity of a function that has run n times.
func ran(name string, n int64, bucket int, locs ...string) activity {
	return activity{Name: name, Locs: locs, Took: took(n, bucket)}
}

// inOneSecond returns the recent calls of an entry whose calls have all ended in the last second.
func inOneSecond(a activity) *mpreg.RecentActivity {
	return &mpreg.RecentActivity{
		Seconds: 1, Took: a.Took, Failed: a.Failed - a.Canceled, Canceled: a.Canceled + a.Late,
		Errors: a.Errors, Faults: a.Unroutable + a.TimedOut,
		Unroutable: a.Unroutable, Rejected: a.Rejected, TimedOut: a.TimedOut, Partial: a.Partial,
	}
}

// alive returns a node that provides what has run on it. An entry that does not name its recent calls has had all its calls
// in the last second.
func alive(name string, entries ...activity) node {
	n := node{Member: mpreg.Member{ID: name, Name: name, State: mpreg.MemberAlive, Since: ago(time.Hour)}, Seconds: 1}
	for _, a := range entries {
		if a.Recent == nil {
			a.Recent = inOneSecond(a)
		}
		n.Activity = append(n.Activity, a)
		if len(a.Took) > 0 {
			n.Member.Functions = append(n.Member.Functions, mpreg.FunctionInfo{Name: a.Name, Locs: a.Locs})
		}
	}
	return n
}

// idle returns a node on which no call has ended recently.
func idle(name string, entries ...activity) node {
	n := alive(name, entries...)
	for i := range n.Activity {
		n.Activity[i].Recent = &mpreg.RecentActivity{Seconds: 60}
	}
	return n
}

// lately returns an entry with the totals of a, and the calls of latest as its recent ones.
func lately(a, latest activity) activity {
	a.Recent = inOneSecond(latest)
	return a
}

// gone returns a node that entered a state some time ago.
func gone(name string, state mpreg.MemberState, since time.Duration) node {
	return node{Member: mpreg.Member{ID: name + " before", Name: name, State: state, Since: ago(since)}}
}

func with(n node, change func(*node)) node {
	change(&n)
	return n
}

func withErrors(n node, errors ...mpreg.RequestRecord) node {
	n.Errors = errors
	return n
}

func withSymptoms(n node, symptoms ...mpreg.Symptom) node {
	n.Status.Symptoms = symptoms
	return n
}

func failure(function, on string, code mpreg.Code, message string, age time.Duration, locs ...string) mpreg.RequestRecord {
	return mpreg.RequestRecord{Code: code, Error: &mpreg.ErrorRecord{Function: function, Locs: locs, Node: on, Message: message, Count: 1, Time: ago(age)}}
}

// A scenario is the nodes of a cluster and their problems, each as "severity: title. detail [message]".
type scenario struct {
	nodes []node
	want  []string
}

func check(t *testing.T, scenarios map[string]scenario) {
	t.Helper()
	for name, s := range scenarios {
		t.Run(name, func(t *testing.T) {
			var got, keys []string
			for _, p := range diagnosis.Diagnose(&diagnosis.Sample{Time: now, Nodes: s.nodes}) {
				got = append(got, strings.TrimSuffix(p.Severity()+": "+p.Title+". "+p.Detail+" ["+p.Message+"]", " []"))
				if slices.Contains(keys, p.Key) {
					t.Errorf("two problems have the key %q", p.Key)
				}
				keys = append(keys, p.Key)
			}
			if diff := cmp.Diff(s.want, got); diff != "" {
				t.Errorf("(-want +got):\n%s\ngot:\n%s", diff, strings.Join(got, "\n"))
			}
		})
	}
}
