package mpregtest_test

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/internal/testkit"
	"github.com/mpreg/mpreg/mpregtest"
)

// A verdict records the failures of a test.
type verdict struct {
	testing.TB
	text string
}

func (v *verdict) Errorf(format string, args ...any) { v.text += fmt.Sprintf(format, args...) }

// verdictOn returns what the contract test says about the functions f0, f1 and so on, or "" if it passes.
func verdictOn(t *testing.T, file string, functions ...any) string {
	t.Helper()
	v := &verdict{TB: t}
	mpregtest.CheckContract(v, file, func(s *mpreg.Server) error {
		for i, fn := range functions {
			s.MustRegister(fmt.Sprint("f", i), fn)
		}
		return nil
	})
	return v.text
}

func wantVerdict(t *testing.T, got, want string) {
	t.Helper()
	if !strings.Contains(got, want) || want == "" && got != "" {
		t.Errorf("got %q, want %q", got, want)
	}
}

func savedContract(t *testing.T, functions ...any) (file string, text []byte) {
	t.Helper()
	file = filepath.Join(t.TempDir(), "testdata", "contract.json")
	wantVerdict(t, verdictOn(t, file, functions...), "has been written; commit it")
	text, err := os.ReadFile(file)
	testkit.Must(t, err)
	return file, text
}

// A field that one release adds must be protected in the next.
func TestContractRecordsAdditions(t *testing.T) {
	file, _ := savedContract(t, func(struct{ A int }) {})
	wantVerdict(t, verdictOn(t, file, func(struct{ A, B int }) {}), "")
	recorded, _ := os.ReadFile(file)
	for range 2 {
		wantVerdict(t, verdictOn(t, file, func(struct{ A, C int }) {}), "f0: args[0].B: callers send this field")
	}
	if text, _ := os.ReadFile(file); !bytes.Equal(text, recorded) {
		t.Error("a breaking change has changed the file")
	}
	testkit.Must(t, os.Remove(file))
	wantVerdict(t, verdictOn(t, file, func(struct{ A, C int }) {}), "has been written")
	wantVerdict(t, verdictOn(t, file, func(struct{ A, C int }) {}), "")
}

func TestContractFiles(t *testing.T) {
	file, text := savedContract(t, func(int) {})
	for content, want := range map[string]string{
		"\ufeff" + strings.ReplaceAll(string(text), "\n", "\r\n"): "",
		"":                     "describes no functions",
		"<<<<<<< HEAD\n":       "invalid JSON",
		`{"name":"a"}`:         `the object has no "functions"`,
		`{"functions":[null]}`: "entry 1 is not a function description",
		`{"functions":[{"name":"f0","params":[{"$ref":"#/$defs/Lost"}],"result":null}]}`: `"#/$defs/Lost" does not resolve`,
	} {
		testkit.Must(t, os.WriteFile(file, []byte(content), 0o600))
		wantVerdict(t, verdictOn(t, file, func(int) {}), want)
		if after, _ := os.ReadFile(file); string(after) != content {
			t.Errorf("the file %q has become %q", content, after)
		}
	}
	wantVerdict(t, verdictOn(t, file), "no functions are registered")
}

// Without names, only their types show that parameters have changed places.
func TestContractSeesSwappedTypes(t *testing.T) {
	type (
		userID  int64
		orderID int64
		buyerID int64
	)
	file, _ := savedContract(t, func(userID, orderID) {})
	wantVerdict(t, verdictOn(t, file, func(orderID, userID) {}), "args[0]: callers send a mpregtest_test.userID here, but the function takes it as args[1]")
	wantVerdict(t, verdictOn(t, file, func(buyerID, orderID) {}), "")
}

func TestContractSeesErasure(t *testing.T) {
	var before, after []any
	{
		type line struct{ Count int }
		type order struct{ Lines []line }
		type filter struct{ Text string }
		before = []any{func(filter) (o []*order) { return }, func(order) {}}
	}
	{
		type line struct{ Count, Gift int }
		type order struct{ Lines []line }
		type filter struct {
			Text string
			Gift int
		}
		after = []any{func(filter) (o []*order) { return }, func(order) {}}
	}
	file, _ := savedContract(t, before...)
	got := verdictOn(t, file, after...)
	wantVerdict(t, got, "break:\nf1: args[0].Lines[].Gift: callers that load and save a mpregtest_test.line would erase this new field\nTo keep")
}

type quotaError struct{ Limit int }

func (*quotaError) Error() string { return "over quota" }

// A program cannot change its registrations, so the test changes the file to that of an earlier release.
func TestContractSeesErrors(t *testing.T) {
	mpreg.RegisterError(2901, errNoSeat)
	mpreg.RegisterError(2902, (*quotaError)(nil))
	file, text := savedContract(t, func() {})
	const pkg = "github.com/mpreg/mpreg/mpregtest_test"
	for _, c := range []struct {
		edits []string
		want  string
	}{
		{[]string{"no seat", "sold out"}, ""},
		{[]string{pkg, "elsewhere"}, ""},
		{[]string{"no seat", "sold out", pkg, "elsewhere"}, `error 2901 "sold out": callers would no longer match it`},
		{[]string{"2901", "2903"}, `error 2903 "no seat": callers expect this code, but the error now has 2901`},
		{[]string{"2901", "2902", "2902", "2901"}, `error 2902 "no seat": callers expect this code, but the error now has 2901`},
		{[]string{"Limit", "Max"}, `error 2902 "quotaError": data.Max: callers expect this field`},
	} {
		testkit.Must(t, os.WriteFile(file, []byte(strings.NewReplacer(c.edits...).Replace(string(text))), 0o600))
		wantVerdict(t, verdictOn(t, file, func() {}), c.want)
	}
}

var errNoSeat = errors.New("no seat")
