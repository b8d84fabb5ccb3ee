package diagnosis_test

import (
	"testing"
	"time"

	"github.com/mpreg/mpreg"
)

func TestSymptoms(t *testing.T) {
	refused := mpreg.Symptom{Kind: "refused", Summary: "Callers are refused", Detail: "9 times.", Cause: "no keys", Since: ago(time.Minute)}
	critical := refused
	critical.Critical = true
	waiting := func(name string, callers ...string) activity {
		return activity{Name: name, Took: took(20, s2), Running: 3, Callers: callers}
	}
	slow := func(name string) mpreg.Symptom {
		return mpreg.Symptom{Kind: "slow", Subject: name, Function: name, Detail: "Figures."}
	}
	fails := func(name string) mpreg.Symptom {
		return mpreg.Symptom{Kind: "failing", Subject: name, Function: name, Summary: name + " fails", Detail: "Figures."}
	}
	ejected := mpreg.Symptom{Kind: "down", Subject: "ejection of c", Summary: "c is ejected"}
	slowSince := slow("f")
	slowSince.Since = ago(time.Minute)
	joined := mpreg.Symptom{Kind: "event", Function: "f", Summary: "worker new.py started"}
	replaced := withSymptoms(alive("a", ran("f", 99, ms12)), slowSince, joined)
	failing := func(name, kind string) node {
		return withSymptoms(alive(name, ran("f", 99, ms12)), mpreg.Symptom{Kind: kind, Subject: "f", Function: "f", Summary: "f fails", Detail: "Figures."})
	}
	check(t, map[string]scenario{
		"a new worker": {
			[]node{replaced},
			[]string{"warning: f is slower than before on a. Figures. It began 1 min ago. Shortly before it began, worker new.py started."},
		},
		"nodes that fail in different ways": {
			[]node{failing("a", "down"), failing("b", "failing")},
			[]string{"warning: f fails on b. Figures. No caller has seen an error lately. Also: f fails on a."},
		},
		"one problem for all nodes": {
			[]node{withSymptoms(alive("a"), refused), withSymptoms(alive("b"), critical), alive("c")},
			[]string{"critical: Callers are refused on a, b. 9 times. It began 1 min ago. [no keys]"},
		},
		"an ejected replica": {
			[]node{
				withSymptoms(alive("a"), ejected), withSymptoms(alive("b"), ejected),
				withErrors(alive("c", ran("f", 99, ms12)), failure("f", "c", mpreg.Failed, "no database", 0)),
			},
			[]string{"warning: c is ejected. It is avoided by a, b. [no database]"},
		},
		"an ejection that a function's problem explains": {
			[]node{withSymptoms(alive("a"), ejected), failing("c", "failing")},
			[]string{"warning: f fails on c. Figures. No caller has seen an error lately. c is ejected, so it gets only probes."},
		},
		"an ejection belongs to the problem that only its node has": {
			[]node{
				withSymptoms(alive("a"), ejected), withSymptoms(alive("b", ran("f", 99, ms12)), fails("f")),
				withSymptoms(alive("c", ran("f", 99, ms12), ran("g", 99, ms12)), fails("f"), fails("g")),
			},
			[]string{
				"warning: f fails on b, c. Figures. No caller has seen an error lately.",
				"warning: g fails on c. Figures. No caller has seen an error lately. c is ejected, so it gets only probes.",
			},
		},
		"an ejection beside a problem of another node": {
			[]node{withSymptoms(alive("a"), ejected), failing("b", "failing"), alive("c")},
			[]string{"warning: f fails on b. Figures. No caller has seen an error lately.", "warning: c is ejected. It is avoided by a."},
		},
		"an avoided worker": {
			[]node{withErrors(withSymptoms(alive("a", ran("f", 99, ms12)), mpreg.Symptom{Kind: "down", Function: "f", Summary: "A worker is avoided"}),
				failure("f", "a", mpreg.Failed, "wrong password", 0))},
			[]string{"warning: A worker is avoided on a.  [wrong password]"},
		},
		"functions that wait for each other": {
			[]node{withSymptoms(alive("a", waiting("f", "g"), waiting("g", "f")), slow("f"), slow("g"))},
			[]string{
				"warning: f is slower than before on a. Figures. It and g call each other, which may be a cycle.",
				"warning: g is slower than before on a. Figures. This may be an effect: it calls f.",
			},
		},
		"a sample with the slow calls of only one node": {
			[]node{withSymptoms(alive("a", ran("f", 9, ms12)), slow("f")), withSymptoms(alive("b", ran("f", 2, s2)), slow("f"))},
			[]string{"warning: f is slower than before on a, b. Figures."},
		},
		"a slow dependency comes first": {
			[]node{
				alive("a", activity{Name: "checkout", Took: took(20, s2), Failed: 20, Errors: 20, TimedOut: 20}),
				withSymptoms(alive("b", waiting("prices", "checkout"), waiting("stock", "checkout", "prices")), slow("prices"), slow("stock")),
			},
			[]string{
				"critical: stock is slower than before on b. Figures.",
				"warning: prices is slower than before on b. Figures. This may be an effect: it calls stock.",
				"critical: checkout times out on a. Callers see 20 errors/s, 100% of its recent calls. This may be an effect: it calls prices.",
			},
		},
	})
}
