package mpregprom

import (
	"fmt"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/prometheus/client_golang/prometheus"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/internal/testkit"
)

// TestWorkers checks that each figure of a worker is in its own metric, whatever the command is called.
func TestWorkers(t *testing.T) {
	workers := []mpreg.WorkerStatus{
		{Command: "python3 w.py", State: "running", PID: 99, Restarts: 4, Crashes: 3, RecentCrashes: 2, MemoryBytes: 5, CPUSeconds: 6.5},
		{Command: "python3 w.py", State: "restarting", Restarts: 7},
		{Command: "caf\xe9", State: "starting", MemoryBytes: 8},
	}
	r := prometheus.NewPedanticRegistry()
	testkit.Must(t, r.Register(prometheus.CollectorFunc(func(to chan<- prometheus.Metric) { collectWorkers(to, workers) })))
	families, err := r.Gather()
	testkit.Must(t, err)
	var got []string
	for _, family := range families {
		for _, m := range family.GetMetric() {
			if v := m.GetCounter().GetValue() + m.GetGauge().GetValue(); v != 0 {
				got = append(got, fmt.Sprintf("%s{%s, %s} %v", family.GetName(), m.GetLabel()[0].GetValue(), m.GetLabel()[1].GetValue(), v))
			}
		}
	}
	want := []string{
		"mpreg_worker_cpu_seconds_total{python3 w.py, 0} 6.5",
		"mpreg_worker_crashes_total{python3 w.py, 0} 3",
		"mpreg_worker_memory_bytes{caf\uFFFD, 2} 8",
		"mpreg_worker_memory_bytes{python3 w.py, 0} 5",
		"mpreg_worker_recent_crashes{python3 w.py, 0} 2",
		"mpreg_worker_restarts_total{python3 w.py, 0} 4",
		"mpreg_worker_restarts_total{python3 w.py, 1} 7",
		"mpreg_worker_running{python3 w.py, 0} 1",
	}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("(-want +got):\n%s", diff)
	}
}
