package oteltest_test

import (
	"context"
	"testing"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/internal/testkit"
	"github.com/mpreg/mpreg/mpregotel"
)

func TestPrintedContext(t *testing.T) {
	type key struct{}
	provider, _ := recorder()
	for name, flags := range map[string]string{"recorded": "01", "unrecorded": "00"} {
		ctx := mpreg.ContextWithTrace(t.Context(), "00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-"+flags, "a="+testkit.Secret)
		ctx = context.WithValue(ctx, key{}, testkit.Secret)
		ctx, end := mpregotel.Sampled(provider, 0)(ctx, mpreg.Step{Kind: mpreg.StepCall, Function: "f"})
		testkit.NoSecret(t, name, testkit.Marshaled(ctx))
		if end != nil {
			end(nil)
		}
	}
}
