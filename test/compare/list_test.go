package compare_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/mpreg/mpreg/test/compare"
)

const entry = `
[[difference]]
reason = "It lost a digit."
parts = ["values"]
step = "If you send prices,"
input.route = 'literal|put'
input.mixed = ''
was = '12\.5'
now = 'intact.*'
`

func readList(t *testing.T, text string) (compare.List, error) {
	t.Helper()
	file := filepath.Join(t.TempDir(), "list.toml")
	if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	return compare.ReadList(file, []string{"values", "models"}, []string{"If you send times,", "If you send prices,"})
}

func TestEntryMatchesOnlyItsDifferences(t *testing.T) {
	list, err := readList(t, entry)
	if err != nil {
		t.Fatal(err)
	}
	for _, test := range []struct {
		part     string
		input    compare.Input
		was, now string
		known    bool
	}{
		{"values", "value=a route=literal", "12.5", "intact 12.50", true},
		{"values", "route=put", "12.5", "intact 12.50", true},
		{"models", "route=put", "12.5", "intact 12.50", false},
		{"values", "route=put-beside", "12.5", "intact 12.50", false},
		{"values", "route=literals", "12.5", "intact 12.50", false},
		{"values", "value=put", "12.5", "intact 12.50", false},
		{"values", "route=put mixed=old-caller", "12.5", "intact 12.50", false},
		{"values", "route=put", "112.5", "intact 12.50", false},
		{"values", "route=put", "12.5", "error", false},
	} {
		d := compare.Difference{Input: test.input, Was: test.was, Now: test.now}
		known, unknown := list.For(test.part).Match([]compare.Difference{d})
		if (len(known[list[0]]) == 1) != test.known || (len(unknown) == 1) == test.known {
			t.Errorf("%s: %v\ngot %d known and %d unknown, want known: %v", test.part, d, len(known), len(unknown), test.known)
		}
	}
}

func TestEntryMatchesOnlyItsDirection(t *testing.T) {
	for _, test := range []struct{ was, now, change string }{
		{"9", "10", "more"},
		{"10", "9", "less"},
		{"1 to 30", "40 to 100", "more"},
		{"40 to 100", "1 to 30", "less"},
		{"absent", "0", "more"},
		{"absent", "present", "more"},
		{"present", "absent", "less"},
		{"buckets [1 2]", "absent", ""},
		{"absent", "buckets [1 2]", ""},
	} {
		for _, change := range []string{"more", "less"} {
			list, err := readList(t, strings.Split(entry, "was =")[0]+"change = '"+change+"'")
			if err != nil {
				t.Fatal(err)
			}
			_, unknown := list.Match([]compare.Difference{{Input: "route=put", Was: test.was, Now: test.now}})
			if matches := len(unknown) == 0; matches != (change == test.change) {
				t.Errorf("an entry for %q matches %q becoming %q: %v", change, test.was, test.now, matches)
			}
		}
	}
}

// An entry that an earlier one covers gets no difference, so the suite reports it as unused.
func TestDifferenceBelongsToFirstEntry(t *testing.T) {
	list, err := readList(t, entry+entry)
	if err != nil {
		t.Fatal(err)
	}
	listed := compare.Difference{Input: "route=put", Was: "12.5", Now: "intact 12.50"}
	other := compare.Difference{Input: "route=put", Was: "12.5", Now: "error"}
	known, unknown := list.Match([]compare.Difference{listed, other, listed, other, other})
	if len(known[list[0]]) != 2 || len(known[list[1]]) != 0 || len(unknown) != 3 {
		t.Errorf("the entries got %d and %d differences, and %d are unknown; want 2, 0 and 3",
			len(known[list[0]]), len(known[list[1]]), len(unknown))
	}
	if got, want := list[0].String(), `list.toml: "It lost a digit."`; got != want {
		t.Errorf("the entry is named %s, want %s", got, want)
	}
}

func TestInvalidEntries(t *testing.T) {
	for _, test := range []struct{ old, replacement, want string }{
		{`"It lost a digit."`, `""`, "it has no reason"},
		{`["values"]`, `["values", "value"]`, "its parts are"},
		{`["values"]`, `[]`, "its parts are"},
		{`"If you send prices,"`, `"If you send"`, `its step is "If you send"`},
		{`step = "If you send prices,"`, ``, `its step is ""`},
		{`was = '12\.5'`, ``, "it needs all of input, was and now"},
		{`now = 'intact.*'`, ``, "it needs all of input, was and now"},
		{"input.route = 'literal|put'\ninput.mixed = ''", ``, "it needs all of input, was and now"},
		{`was = '12\.5'`, `change = "fewer"`, `its change is "fewer"`},
		{`'literal|put'`, `'(literal'`, "missing closing )"},
		{`input.mixed`, `input.mixde`, `"It lost a digit.": its input has the dimensions ["mixde" "route"]`},
		{`input.mixed`, `inptu.mixed`, "inptu"},
	} {
		_, err := readList(t, strings.Replace(entry, test.old, test.replacement, 1))
		if err == nil || !strings.Contains(err.Error(), test.want) {
			t.Errorf("with %q for %q: got %v, want an error with %q", test.replacement, test.old, err, test.want)
		}
	}
}
