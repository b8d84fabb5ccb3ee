package compare_test

import (
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/mpreg/mpreg/test/compare"
)

func TestParse(t *testing.T) {
	got, err := compare.Parse("value=a route=b\tsome\ttext\nvalue=c\t\n")
	want := compare.Outcomes{"value=a route=b": "some\ttext", "value=c": ""}
	if diff := cmp.Diff(want, got); diff != "" || err != nil {
		t.Errorf("got the error %v, and (-want +got):\n%s", err, diff)
	}
	for output, wantError := range map[string]string{
		"value=a\t1\nPASS\n":       "no tab",
		"value=a\t1\nvalue=a\t1\n": "two inputs",
		"value=two words\t1\n":     "no spaces",
		"valeu=a\t1\n":             "does not begin with a dimension",
	} {
		if _, err := compare.Parse(output); err == nil || !strings.Contains(err.Error(), wantError) {
			t.Errorf("parsing %q: got %v, want an error with %q", output, err, wantError)
		}
	}
}

// runsOf returns a run for each word, which is the outcome of the input "x". A dash is a run without that input.
func runsOf(words string) (runs []compare.Outcomes) {
	for word := range strings.FieldsSeq(words) {
		run := compare.Outcomes{"stable": "1"}
		if word != "-" {
			run["x"] = word
		}
		runs = append(runs, run)
	}
	return runs
}

func TestVarying(t *testing.T) {
	for _, test := range []struct {
		released, current string
		was, now          string // empty if the versions do not differ
	}{
		{"a", "a", "", ""},
		{"a", "b", "a", "b"},
		{"100", "105", "", ""},
		{"105", "100", "", ""},
		{"100", "106", "100", "106"},
		{"106", "100", "106", "100"},
		{"0", "-", "0", "absent"},
		{"a", "-", "a", "absent"},
		{"-", "a", "absent", "a"},
		{"a a", "b a", "", ""},
		{"- a", "a a", "", ""},
		{"b a", "c c", "a or b", "c"},
		{"0 0", "1 1", "0", "1"},
		{"10 30", "20 20", "", ""},
		{"20 20", "30 10", "", ""},
		{"10 30", "29 40", "", ""},
		{"10 30", "40 32", "10 to 30", "32 to 40"},
		{"9 100", "8 8", "9 to 100", "8"},
		{"- 1", "- 5", "", ""},
		{"1 3", "- -", "1 to 3", "absent"},
	} {
		var want []compare.Difference
		if test.was != "" {
			want = []compare.Difference{{Input: "x", Was: test.was, Now: test.now}}
		}
		got := compare.Varying(runsOf(test.released), runsOf(test.current))
		if diff := cmp.Diff(want, got); diff != "" {
			t.Errorf("the runs %q and %q (-want +got):\n%s", test.released, test.current, diff)
		}
	}
}

func TestVaryingIgnoresOnlyAGainOfOneMillisecond(t *testing.T) {
	for _, test := range []struct {
		input             compare.Input
		released, current string
		differences       int
	}{
		{"measure=start-max-ms", "16", "15", 0},
		{"measure=start-max-ms", "15", "16", 1},
		{"measure=start-max-ms", "16", "14", 1},
		{"measure=start-max-ms", "1", compare.Absent, 1},
		{"measure=failed-calls", "16", "15", 1},
	} {
		got := compare.Varying([]compare.Outcomes{{test.input: test.released}}, []compare.Outcomes{{test.input: test.current}})
		if len(got) != test.differences {
			t.Errorf("%s from %s to %s: got the differences %q, want %d", test.input, test.released, test.current, got, test.differences)
		}
	}
}

func TestVaryingSortsDifferences(t *testing.T) {
	run := make(compare.Outcomes)
	for _, d := range numbered(30) {
		run[d.Input] = "b"
	}
	got := compare.Varying([]compare.Outcomes{{}}, []compare.Outcomes{run})
	for i, want := range numbered(30) {
		if got[i].Input != want.Input {
			t.Fatalf("difference %d has the input %q, want %q", i, got[i].Input, want.Input)
		}
	}
}

func TestGet(t *testing.T) {
	const input compare.Input = "routes=a route=b=c"
	for dimension, want := range map[string]string{"route": "b=c", "routes": "a", "rout": ""} {
		if got := input.Get(dimension); got != want {
			t.Errorf("the dimension %q of %q: got %q, want %q", dimension, input, got, want)
		}
	}
}

func TestExact(t *testing.T) {
	released := compare.Outcomes{"same": "a", "number": "100", "lost": "a"}
	current := compare.Outcomes{"same": "a", "number": "101", "added": "b"}
	want := []compare.Difference{
		{Input: "added", Was: "absent", Now: "b"},
		{Input: "lost", Was: "a", Now: "absent"},
		{Input: "number", Was: "100", Now: "101"},
	}
	if diff := cmp.Diff(want, compare.Exact(released, current)); diff != "" {
		t.Errorf("(-want +got):\n%s", diff)
	}
}

func TestMixed(t *testing.T) {
	released := compare.Outcomes{"like-old": "a", "like-new": "a", "neither": "a", "lost": "a", "removed": "a"}
	current := compare.Outcomes{"like-old": "b", "like-new": "b", "neither": "b", "lost": "a"}
	mixed := compare.Outcomes{"like-old": "a", "like-new": "b", "neither": "c", "added": "c"}
	want := []compare.Difference{
		{Input: "added sides", Was: "absent", Now: "c"},
		{Input: "lost sides", Was: "a", Now: "absent"},
		{Input: "neither sides", Was: "a", Now: "c"},
	}
	if diff := cmp.Diff(want, compare.Mixed(released, current, mixed, "sides")); diff != "" {
		t.Errorf("(-want +got):\n%s", diff)
	}
}
