package protocoltest_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/internal/testkit"
	"github.com/mpreg/mpreg/internal/testkit/nodetest"
)

// TestSignaturesYieldToRegistrations: a signature prevents neither its own registration nor a later one.
func TestSignaturesYieldToRegistrations(t *testing.T) {
	s := nodetest.Serve(t, mpreg.Config{MaxMessageBytes: 4096}) // offers may take 2,048 bytes
	offer := func(name string, doc, signature int) string {
		return fmt.Sprintf(`{"fun":%q,"doc":%q,"signature":"(%s)","schema":{"params":[]}}`, name, strings.Repeat("d", doc), strings.Repeat("x", signature))
	}
	for _, step := range []struct {
		offers string
		signed []string
	}{
		{offer("a", 0, 1000) + "," + offer("b", 0, 900) + "," + offer("c", 0, 200), []string{"b", "c"}},
		{offer("d", 1700, 1), []string{"c", "d"}},
		{offer("e", 303, 1), nil}, // fills the limit
	} {
		testkit.RegisterWorker(t, s.URL(), step.offers)
		var signed []string
		for _, f := range s.Functions() {
			if f.Signature != "(...any) any" {
				signed = append(signed, f.Name)
			}
			if d := s.Describe(f.Name); len(d) != 1 || len(d[0].Params) != 0 {
				t.Errorf("%s has lost its schema: %+v", f.Name, d)
			}
		}
		if diff := cmp.Diff(step.signed, signed); diff != "" {
			t.Errorf("functions with a signature (-want +got):\n%s", diff)
		}
	}
}
