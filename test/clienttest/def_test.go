package clienttest_test

import (
	"context"
	"iter"
	"testing"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/internal/testkit"
)

// Calls through a definition use CBOR, which the node converts for a worker.
func TestDefinitions(t *testing.T) {
	eachLanguage(t, func(t *testing.T, l language) {
		c, ctx := supervised(t, 1, mpreg.Config{}, l), t.Context()
		sum := mpreg.Def[func(context.Context, []float32) (float64, error)](c.prefix + "sum")
		if got, err := sum.Bind(c.client)(ctx, []float32{0.1, 0}); got != 0.1 || err != nil {
			t.Errorf("sum: %v, %v", got, err)
		}
		length := mpreg.Def[func(context.Context, []byte) (int, error)](c.prefix + "length")
		if got, err := length.Bind(c.client)(ctx, []byte{1, 2, 3}); got != len("AQID") || err != nil {
			t.Errorf("length of base64: %v, %v", got, err)
		}
		letters := mpreg.Def[func(context.Context, string) iter.Seq2[string, error]](c.prefix + "letters")
		got := ""
		for letter, err := range letters.Bind(c.client)(ctx, "abc") {
			testkit.Must(t, err)
			got += letter + " "
		}
		if got != "a b c " {
			t.Errorf("letters: %q", got)
		}
		testkit.Must(t, sum.Check(ctx, c.client))
		testkit.Must(t, letters.Check(ctx, c.client))
	})
}
