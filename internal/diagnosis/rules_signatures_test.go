package diagnosis_test

import (
	"testing"
	"time"

	"github.com/mpreg/mpreg"
)

func TestSignatures(t *testing.T) {
	build := func(version, signature string, n node) node {
		n.Status.Version = version
		n.Member.Functions = []mpreg.FunctionInfo{{Name: "pay", Signature: signature}}
		return n
	}
	current := build("v2", "(int, string)", alive("new", ran("pay", 100, us12)))
	old := func(entries ...activity) node { return build("v1", "(int)", alive("old", entries...)) }
	gateway := func(errors ...mpreg.RequestRecord) node {
		return withErrors(alive("gateway", activity{Name: "pay", Errors: 100, Rejected: 100}), errors...)
	}
	invalid := func(on string, age time.Duration) mpreg.RequestRecord {
		return failure("pay", on, mpreg.InvalidArgument, "invalid on "+on, age)
	}
	const (
		signatures = "(int) on old (build v1); (int, string) on new (build v2)."
		mismatch   = "critical: pay has a different signature on old. " + signatures + " Callers see 100 errors/s, 50% of its recent calls."
		generic    = "critical: pay rejects calls. Callers see 100 errors/s, 50% of its recent calls."
	)
	check(t, map[string]scenario{
		"no call fails":                   {[]node{current, old(ran("pay", 100, us12))}, nil},
		"one version rejects calls":       {[]node{current, old(), gateway(invalid("old", 0))}, []string{mismatch + " [invalid on old]"}},
		"messages may not be read":        {[]node{current, old(), gateway()}, []string{mismatch}},
		"an earlier mistake on the other": {[]node{current, old(), gateway(invalid("old", 0), invalid("new", time.Minute))}, []string{mismatch + " [invalid on old]"}},
		"the arguments fit neither":       {[]node{current, old(), gateway(invalid("old", 0), invalid("new", time.Second))}, []string{generic + " [invalid on old]"}},
		"calls are rejected for overload": {[]node{current, old(), gateway(failure("pay", "old", mpreg.ResourceExhausted, "full", 0))}, []string{generic + " [full]"}},
		"one version fails after it began": {
			[]node{current, old(activity{Name: "pay", Took: took(100, us12), Failed: 100, Errors: 100})},
			[]string{"critical: pay fails on old. Callers see 100 errors/s, 50% of its recent calls. Its signature differs: " + signatures},
		},
	})
}
