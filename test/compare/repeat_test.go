package compare_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/mpreg/mpreg/test/compare"
)

// cycle returns a program whose outcome is each of the words in turn. It crashes for the word "crash".
func cycle(words string, runs *int) func() compare.Outcomes {
	outcomes := strings.Fields(words)
	return func() compare.Outcomes {
		outcome := outcomes[*runs%len(outcomes)]
		*runs++
		if outcome == "crash" {
			return nil
		}
		return compare.Outcomes{"route=put": outcome}
	}
}

func TestRepetition(t *testing.T) {
	listed, err := readList(t, entry)
	if err != nil {
		t.Fatal(err)
	}
	for _, test := range []struct {
		name, released, current string
		giveUp                  bool
		runs                    int
		want                    string
	}{
		{name: "equal", released: "0", current: "0", runs: 1},
		{name: "noise", released: "10 20 30", current: "28", runs: 3},
		{name: "regression", released: "0", current: "1", runs: 12, want: "route=put: 0, 1;"},
		{name: "listed", released: "12.5", current: "intact", runs: 1, want: "route=put: 12.5, intact;"},
		{name: "listed at first", released: "12.5", current: "crash intact" + strings.Repeat(" 12.5", 10), runs: 12, want: "route=put: 12.5, intact;"},
		{name: "unconfirmed", released: "0", current: "1", giveUp: true, runs: 1},
		{name: "crash of the release", released: "crash 0", current: "1", runs: 12, want: "route=put: 0, 1;"},
		{name: "rare crashes", released: "0", current: "crash 0 0 0 0 0", runs: 12},
		{name: "frequent crashes", released: "0", current: "crash 0 0 0", runs: 12, want: "host=a measure=crashes: 0, 3;"},
		{name: "crashes of both", released: "crash 0", current: "crash 0", runs: 12},
		{name: "only crashes", released: "crash", current: "crash", runs: 12, want: "error"},
	} {
		var releasedRuns, currentRuns int
		differences, err := compare.Repetition{
			Released: cycle(test.released, &releasedRuns),
			Current:  cycle(test.current, &currentRuns),
			Listed:   listed,
			Name:     "host=a",
			GiveUp:   func() bool { return test.giveUp },
		}.Run()
		var got strings.Builder
		for _, d := range differences {
			fmt.Fprintf(&got, "%s: %s, %s;", d.Input, d.Was, d.Now)
		}
		if err != nil {
			got.WriteString("error")
		}
		if got.String() != test.want || releasedRuns != test.runs || currentRuns != test.runs {
			t.Errorf("%s: got %q after %d and %d runs, want %q after %d", test.name, &got, releasedRuns, currentRuns, test.want, test.runs)
		}
	}
}

func TestRetryUnused(t *testing.T) {
	listed, err := readList(t, entry)
	if err != nil {
		t.Fatal(err)
	}
	difference := []compare.Difference{{Input: "route=put", Was: "12.5", Now: "intact"}}
	unlisted := []compare.Difference{{Input: "route=put", Was: "0", Now: "1"}}
	for _, test := range []struct {
		name, programs string
		found          []compare.Difference
		appearsIn      int // the comparison that has the difference, or 0 if none has
		compared       string
	}{
		{name: "used", programs: "route=put", found: difference},
		{name: "hidden twice", programs: "route=other route=put", appearsIn: 3, compared: "route=put route=put route=put"},
		{name: "gone", programs: "host=a host=b", compared: "host=a host=b host=a host=b"},
		{name: "no program", programs: "route=other"},
		{name: "many programs", programs: "host=a host=b host=c host=d host=e"},
	} {
		var programs []compare.Input
		for program := range strings.FieldsSeq(test.programs) {
			programs = append(programs, compare.Input(program))
		}
		var compared []string
		got := listed.RetryUnused(test.found, programs, func(program compare.Input) []compare.Difference {
			if compared = append(compared, string(program)); len(compared) == test.appearsIn {
				return difference
			}
			return unlisted
		})
		var want []compare.Difference
		if test.appearsIn > 0 {
			want = difference
		}
		if !slices.Equal(got, want) || strings.Join(compared, " ") != test.compared {
			t.Errorf("%s: got %q after comparing %q, want %q after %q", test.name, got, compared, want, test.compared)
		}
	}
}
