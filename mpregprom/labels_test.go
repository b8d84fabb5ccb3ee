package mpregprom_test

import (
	"fmt"
	"testing"
	"testing/synctest"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/mpregtest"
)

// TestFunctionLabels: both counters name a function that another node has only ever rejected, and agree on any
// number of unknown names.
func TestFunctionLabels(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var metrics *prometheus.Registry
		c := mpregtest.NewCluster(t, 2, mpregtest.Setup(func(i int, s *mpreg.Server) error {
			if i == 0 {
				metrics = register(t, s)
				return nil
			}
			return s.Register("pay", func(int) {})
		}))
		client := c.Node(0).Client()
		_, _ = client.Call(t.Context(), "pay", 1, 2)
		for i := range 100 {
			_, _ = client.Call(t.Context(), fmt.Sprint("junk", i))
		}
		synctest.Wait()
		expectLines(t, metrics, "calls_total", "calls_total{pay invalid_argument forwarded} 1", "calls_total{unknown not_found local} 100")
		expectLines(t, metrics, "call_errors_total", "call_errors_total{pay rejected} 1", "call_errors_total{unknown unroutable} 100")
	})
}
