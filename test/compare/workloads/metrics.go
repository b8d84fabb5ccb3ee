package main

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/prometheus/client_golang/prometheus"
	dto "github.com/prometheus/client_model/go"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/mpregprom"
)

var (
	// volatileLabels have other values in each run or version. Only their names are compared.
	volatileLabels = []string{"node_id", "version"}

	// volatileMetrics depend on the machine, or on the moment of the scrape. Their series are compared, but not their values.
	volatileMetrics = []string{
		"mpreg_cpu_seconds_total", "mpreg_memory_bytes", "mpreg_link_bytes_total", "mpreg_gossip_bytes_total",
		"mpreg_oldest_call_seconds", "mpreg_function_locs_hash",
	}

	// momentaryMetrics are volatile only while an incident lasts. At the end, their values would show a leak.
	momentaryMetrics = []string{"mpreg_links", "mpreg_members", "mpreg_requests_in_flight", "mpreg_running_calls"}
)

// nodeMetrics are the Prometheus metrics of one process. A nil pointer has none.
type nodeMetrics struct{ registry *prometheus.Registry }

func newNodeMetrics(server *mpreg.Server) (*nodeMetrics, error) {
	m := &nodeMetrics{prometheus.NewRegistry()}
	return m, mpregprom.Register(m.registry, server)
}

// recordCounters adds the counters and histograms of a process that ends to the totals of the scenario.
func (m *nodeMetrics) recordCounters(t *testing.T, r *report) {
	m.record(t, r, noPhase, func(kind dto.MetricType) bool { return kind != dto.MetricType_GAUGE })
}

// recordGauges adds the gauges to those of the other nodes.
func (m *nodeMetrics) recordGauges(t *testing.T, r *report, p phase) {
	m.record(t, r, p, func(kind dto.MetricType) bool { return kind == dto.MetricType_GAUGE })
}

func (m *nodeMetrics) record(t *testing.T, r *report, p phase, isWanted func(dto.MetricType) bool) {
	if m == nil {
		return
	}
	families, err := m.registry.Gather()
	if err != nil {
		t.Errorf("gathering metrics: %v", err)
	}
	for _, family := range families {
		if !isWanted(family.GetType()) {
			continue
		}
		for _, series := range family.GetMetric() {
			s := signal{p, "metric", seriesName(family, series)}
			switch {
			case series.GetHistogram() != nil:
				r.notice(s, describeBuckets(series.GetHistogram()))
			case slices.Contains(volatileMetrics, family.GetName()), p == during && slices.Contains(momentaryMetrics, family.GetName()):
				r.notice(s, present)
			default:
				r.count(s, int(series.GetCounter().GetValue()+series.GetGauge().GetValue()))
			}
		}
	}
}

func seriesName(family *dto.MetricFamily, series *dto.Metric) string {
	var labels []string
	for _, label := range series.GetLabel() {
		if slices.Contains(volatileLabels, label.GetName()) {
			labels = append(labels, label.GetName())
		} else {
			labels = append(labels, label.GetName()+"="+label.GetValue())
		}
	}
	return fmt.Sprintf("%s{%s}", family.GetName(), strings.Join(labels, ","))
}

func describeBuckets(h *dto.Histogram) string {
	var bounds []float64
	for _, bucket := range h.GetBucket() {
		bounds = append(bounds, bucket.GetUpperBound())
	}
	return fmt.Sprintf("buckets %v, native schema %d", bounds, h.GetSchema())
}
