package mpregprom_test

import (
	"fmt"
	"slices"
	"testing"
	"testing/synctest"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/internal/rpcerr"
	"github.com/mpreg/mpreg/mpregtest"
)

// TestOutcomeLabels checks that each code of the protocol is labeled with its name, and the next one with its number.
func TestOutcomeLabels(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var metrics *prometheus.Registry
		c := mpregtest.NewCluster(t, 1, mpregtest.Setup(func(_ int, s *mpreg.Server) error {
			metrics = register(t, s)
			return s.Register("fail", func(code int) error { return mpreg.Errorf(mpreg.Code(code), "failed") })
		}))
		undefined := int(rpcerr.Codes[len(rpcerr.Codes)-1].Code) + 1
		labels := map[int]string{undefined: fmt.Sprint(undefined)}
		for _, row := range rpcerr.Codes {
			labels[int(row.Code)] = row.Name
		}
		for code := range labels {
			_, _ = c.Node(0).Server().Client().Call(t.Context(), "fail", code)
		}
		synctest.Wait()
		lines := read(t, metrics, "calls_total")
		for code, label := range labels {
			if want := "calls_total{fail " + label + " local} 1"; !slices.Contains(lines, want) {
				t.Errorf("code %d: no %q in %q: correct outcome in mpregprom/calls.go", code, want, lines)
			}
		}
	})
}
