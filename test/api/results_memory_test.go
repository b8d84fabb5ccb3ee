package mpreg_test

import (
	"strings"
	"testing"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/internal/testkit"
	"github.com/mpreg/mpreg/internal/testkit/nodetest"
)

// TestResultsOfManyCommands: commands that run at the same time don't share memory for their results.
func TestResultsOfManyCommands(t *testing.T) {
	s := nodetest.Serve(t, mpreg.Config{})
	testkit.Must(t, s.Register("repeat", func(text string) string { return strings.Repeat(text, 1000) }))
	c := nodetest.Connect(t, s.URL())
	for range 50 {
		r := mpreg.NewRequest()
		var all []*mpreg.Command
		for i := range 20 {
			all = append(all, r.Add("repeat", string(rune('a'+i))))
		}
		resp, err := c.Do(t.Context(), r)
		testkit.Must(t, err)
		for i, cmd := range all {
			if got, err := mpreg.Get[string](resp, cmd); err != nil || got != strings.Repeat(string(rune('a'+i)), 1000) {
				t.Fatalf("command %d: %.10s…, %v", i, got, err)
			}
		}
	}
}
