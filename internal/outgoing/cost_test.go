package outgoing_test

import (
	"slices"
	"testing"

	"github.com/mpreg/mpreg/codec"
	"github.com/mpreg/mpreg/internal/outgoing"
	"github.com/mpreg/mpreg/internal/testkit"
	"github.com/mpreg/mpreg/internal/testkit/allocs"
)

// A literal is judged without decoding it, so it costs little more than an argument, in whichever codec it ends up.
func TestLiteralWithPricesTakesFewAllocations(t *testing.T) {
	type line struct {
		Price  rawText
		Weight float64
		Scan   []byte
	}
	const lines = 100
	for name, test := range map[string]struct {
		line     line
		maxExtra float64 // allocations for each line
	}{
		"in JSON":              {line{"12.50", 1.5, nil}, 0.5},
		"beside a whole float": {line{"12.50", 2, nil}, 3},
		"beside bytes":         {line{"12.50", 1.5, []byte{1}}, 3},
	} {
		value := slices.Repeat([]line{test.line}, lines)
		allocations := func(use outgoing.Use) float64 {
			return allocs.PerRun(t, 10, func() {
				_, err := outgoing.Encode(codec.CBOR{}, value, use)
				testkit.Must(t, err)
			})
		}
		if extra := (allocations(outgoing.Literal) - allocations(outgoing.Final)) / lines; extra > test.maxExtra {
			t.Errorf("%s: got %.1f more allocations for each line than in an argument, want at most %.1f", name, extra, test.maxExtra)
		}
	}
}
