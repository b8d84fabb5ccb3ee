package releasetest_test

import (
	"cmp"
	"regexp"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/mpreg/mpreg/internal/testkit"
	"github.com/mpreg/mpreg/test/compare"
)

// maxConfirmed is the number of scenarios with unlisted differences after which the others are not run again. The test has
// failed by then, and a change that affects every scenario would otherwise take many times as long.
const maxConfirmed = 4

// A programComparison compares the builds of a program whose outcomes vary. It is safe for concurrent use.
type programComparison struct {
	t          *testing.T
	old, today string // the builds
	listed     compare.List
	confirmed  atomic.Int32 // scenarios that have an unlisted difference

	observe func(compare.Outcomes) // gets each run, unless it is nil
}

func (c comparison) ofProgram(t *testing.T, name string) *programComparison {
	return &programComparison{t: t, old: buildProgram(t, c.old.tree, name), today: buildProgram(t, c.today.tree, name), listed: c.listed}
}

func compareWorkloads(t *testing.T, c comparison) []compare.Difference {
	return c.ofProgram(t, "workloads").compareScenarios("healthy")
}

func compareIncidents(t *testing.T, c comparison) []compare.Difference {
	p := c.ofProgram(t, "workloads")
	var noticed sync.Map // by incident
	p.observe = func(outcomes compare.Outcomes) {
		for input, outcome := range outcomes {
			if isTrouble(input.Get("measure"), outcome) {
				noticed.Store(input.Get("incident"), true)
			} else {
				noticed.LoadOrStore(input.Get("incident"), false)
			}
		}
	}
	differences := p.compareScenarios("incidents")
	// An incident that a mistake has made harmless would leave all versions healthy, and so compare nothing.
	for incident, isNoticed := range noticed.Range {
		if isNoticed == false && *onlyMatching == "" {
			t.Errorf("no workload notices the incident %s: no call fails or waits for a second, and nothing is logged", incident)
		}
	}
	return differences
}

func isTrouble(measure, outcome string) bool {
	milliseconds, _ := strconv.Atoi(outcome)
	return measure == "error" || measure == "warning" || measure == "start-max-ms" && milliseconds >= 1000
}

func compareCosts(t *testing.T, c comparison) []compare.Difference {
	if *onlyMatching != "" {
		t.Skip("-compare.only selects scenarios, and this part has none")
	}
	return c.ofProgram(t, "costs").compare("route=all")
}

// compareScenarios compares the scenarios in one of the lists of test/compare/workloads.
func (p *programComparison) compareScenarios(list string) []compare.Difference {
	listing, err := runCommand(p.t, p.today, list)
	testkit.Must(p.t, err)
	wanted := regexp.MustCompile(*onlyMatching) // TestCompare has checked it
	scenarios := strings.Split(strings.TrimSpace(listing), "\n")
	scenarios = slices.DeleteFunc(scenarios, func(s string) bool { return !wanted.MatchString(s) })
	if len(scenarios) == 0 {
		p.t.Fatalf("no scenario of this part matches %q", *onlyMatching)
	}
	p.t.Logf("comparing %d scenarios", len(scenarios))

	names := make([]compare.Input, len(scenarios))
	for i, scenario := range scenarios {
		names[i] = scenarioName(strings.Fields(scenario))
	}
	compareNamed := func(name compare.Input) []compare.Difference {
		return p.compare(name, strings.Fields(scenarios[slices.Index(names, name)])...)
	}
	differences := make([][]compare.Difference, len(scenarios))
	processors := make(chan struct{}, runtime.GOMAXPROCS(0))
	var wg sync.WaitGroup
	for i, name := range names {
		processors <- struct{}{}
		wg.Go(func() {
			defer func() { <-processors }()
			differences[i] = compareNamed(name)
		})
	}
	wg.Wait()
	if p.hasFoundEnough() {
		p.t.Logf("further scenarios may differ too: without -compare.all, the search ends after %d", maxConfirmed)
	}
	found := slices.Concat(differences...)
	if *onlyMatching != "" { // unused entries are expected then
		return found
	}
	return append(found, p.listed.RetryUnused(found, names, compareNamed)...)
}

func scenarioName(args []string) compare.Input {
	var words []string
	for i, dimension := range []string{"workload", "host", "incident"}[:len(args)] {
		words = append(words, dimension+"="+args[i])
	}
	return compare.Input(strings.Join(words, " "))
}

func (p *programComparison) hasFoundEnough() bool {
	return !*printAll && p.confirmed.Load() >= maxConfirmed
}

// compare runs both builds with the same arguments.
func (p *programComparison) compare(name compare.Input, args ...string) []compare.Difference {
	differences, err := compare.Repetition{
		Released: func() compare.Outcomes { return p.run(name, p.old, args) },
		Current:  func() compare.Outcomes { return p.run(name, p.today, args) },
		Listed:   p.listed,
		Name:     name,
		GiveUp:   func() bool { return p.t.Failed() || p.hasFoundEnough() },
	}.Run()
	if err != nil {
		p.t.Errorf("%s: %v", name, err)
	}
	if _, unknown := p.listed.Match(differences); len(unknown) > 0 {
		p.confirmed.Add(1)
	}
	return differences
}

// run returns the outcomes of one run, or nil if the program has failed, as it does for lack of memory.
func (p *programComparison) run(name compare.Input, program string, args []string) compare.Outcomes {
	out, crash := runCommand(p.t, append([]string{program}, args...)...)
	outcomes, err := compare.Parse(out)
	if err := cmp.Or(crash, err); err != nil {
		p.t.Logf("%s has failed: %.1000v", name, err)
		return nil
	}
	if p.observe != nil {
		p.observe(outcomes)
	}
	return outcomes
}
