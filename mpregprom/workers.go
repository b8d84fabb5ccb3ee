package mpregprom

import (
	"strconv"
	"strings"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/mpreg/mpreg"
)

// workerReadings define the metrics of each supervised worker. A worker keeps its slot when it is
// restarted, so a crash loop adds no series.
var workerReadings = []struct {
	kind prometheus.ValueType
	desc *prometheus.Desc
	read func(*mpreg.WorkerStatus) float64
}{
	{gauge, workerDesc("mpreg_worker_running", "1 if the worker's process has registered a function, otherwise 0."),
		func(w *mpreg.WorkerStatus) float64 { return flag(w.State == "running") }},
	{counter, workerDesc("mpreg_worker_restarts_total", "Processes that were started because the worker's previous one had ended."),
		func(w *mpreg.WorkerStatus) float64 { return float64(w.Restarts) }},
	{counter, workerDesc("mpreg_worker_crashes_total", "Processes of the worker that have crashed."),
		func(w *mpreg.WorkerStatus) float64 { return float64(w.Crashes) }},
	{gauge, workerDesc("mpreg_worker_recent_crashes", "Processes of the worker that have crashed in the last ten minutes."),
		func(w *mpreg.WorkerStatus) float64 { return float64(w.RecentCrashes) }},
	{gauge, workerDesc("mpreg_worker_memory_bytes", "Resident memory of the worker's process group."),
		func(w *mpreg.WorkerStatus) float64 { return float64(w.MemoryBytes) }},
	{counter, workerDesc("mpreg_worker_cpu_seconds_total", "User and system time of the worker's current process group."),
		func(w *mpreg.WorkerStatus) float64 { return w.CPUSeconds }},
}

func workerDesc(name, help string) *prometheus.Desc {
	return prometheus.NewDesc(name, help, []string{"command", "slot"}, nil)
}

func describeWorkers(to chan<- *prometheus.Desc) {
	for _, r := range workerReadings {
		to <- r.desc
	}
}

func collectWorkers(to chan<- prometheus.Metric, workers []mpreg.WorkerStatus) {
	for slot := range workers {
		w := &workers[slot]
		if w.State == "standby" || w.State == "draining" { // the rest have no slot
			return
		}
		command := strings.ToValidUTF8(w.Command, "\uFFFD") // a file name may be any bytes, but a label may not
		for _, r := range workerReadings {
			to <- prometheus.MustNewConstMetric(r.desc, r.kind, r.read(w), command, strconv.Itoa(slot))
		}
	}
}
