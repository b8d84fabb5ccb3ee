package mpregprom

import (
	"maps"
	"strings"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/mpreg/mpreg"
)

// condition collects the metrics that are read from [mpreg.Status] at scrape time.
type condition struct {
	server *mpreg.Server
	calls  *calls             // bounds the function label
	descs  []*prometheus.Desc // parallel to readings
}

var (
	infoDesc = prometheus.NewDesc("mpreg_info",
		"Identity and version of the node. The value is always 1.", []string{"node", "node_id", "cluster_id", "version"}, nil)
	buildDesc = prometheus.NewDesc("mpreg_build_info",
		"Version of the node's program. The value is always 1.", []string{"version"}, nil)
	symptomDesc = prometheus.NewDesc("mpreg_symptoms",
		"What the node finds wrong with itself.", []string{"kind", "subject"}, nil)
)

// reading defines one metric derived from [mpreg.Status].
type reading struct {
	kind  prometheus.ValueType
	name  string
	label string // empty if the metric has a single value
	help  string
	read  func(*mpreg.Status) values
}

// values maps label values to samples.
type values map[string]float64

const (
	gauge   = prometheus.GaugeValue
	counter = prometheus.CounterValue
)

var readings = []reading{
	{gauge, "mpreg_ready", "", "1 if the node is ready for calls, as reported by /readyz, otherwise 0.",
		func(s *mpreg.Status) values { return values{"": flag(s.Ready)} }},
	{gauge, "mpreg_memory_bytes", "", "Memory of the node's process, without its workers.",
		func(s *mpreg.Status) values { return one(s.MemoryBytes) }},
	{counter, "mpreg_cpu_seconds_total", "", "User and system time of the node's process, without its workers.",
		func(s *mpreg.Status) values { return values{"": s.CPUSeconds} }},
	{gauge, "mpreg_requests_in_flight", "", "Requests currently running.",
		func(s *mpreg.Status) values { return one(s.InFlight) }},
	{gauge, "mpreg_calls_queued", "", "Calls queued because their function's MaxConcurrent limit is reached.",
		func(s *mpreg.Status) values { return one(s.Queued) }},
	{gauge, "mpreg_ignoring_calls", "function", "Calls still running a second or more after their context was canceled or expired.",
		func(s *mpreg.Status) values { return each(s.Ignoring) }},
	{counter, "mpreg_refusals_total", "limit", "Requests, commands and connections rejected before execution, by limit or other reason.",
		func(s *mpreg.Status) values { return refusals(s.Refused) }},
	{counter, "mpreg_memory_rejections_total", "", "Requests, connections and results that did not fit the memory limit of the process.",
		func(s *mpreg.Status) values { return one(s.MemoryRejections) }},
	{counter, "mpreg_retries_total", "", "Retries of failed attempts on other nodes or workers.",
		func(s *mpreg.Status) values { return one(s.Retries) }},
	{gauge, "mpreg_ejected_nodes", "", "Nodes that routing avoids for some function, because their calls fail or are slow.",
		func(s *mpreg.Status) values { return one(len(s.Ejected)) }},
	{counter, "mpreg_hedges_total", "", "Hedged attempts started for slow calls.",
		func(s *mpreg.Status) values { return one(s.Hedges) }},
	{gauge, "mpreg_retry_budget", "", "Retries remaining in the node's retry budget.",
		func(s *mpreg.Status) values { return one(s.RetryBudget) }},
	{counter, "mpreg_remakes_total", "", "Commands recomputed because their result was lost.",
		func(s *mpreg.Status) values { return one(s.Remakes) }},
	{counter, "mpreg_left_out_total", "", "Optional commands that failed and were replaced by their fallback.",
		func(s *mpreg.Status) values { return one(s.LeftOut) }},
	{counter, "mpreg_missing_shards_total", "", "Shards that wildcard fan-outs could not call because their last provider has gone, and patterns that matched nothing.",
		func(s *mpreg.Status) values { return one(s.MissingShards) }},
	{counter, "mpreg_audit_dropped_total", "", "Records that are missing from the audit log.",
		func(s *mpreg.Status) values { return one(s.AuditDropped) }},
	{gauge, "mpreg_held_result_bytes", "where", "Size of the intermediate results held for other nodes, in memory and on disk.",
		func(s *mpreg.Status) values { return pair("memory", s.Leases.MemoryBytes, "disk", s.Leases.DiskBytes) }},
	{gauge, "mpreg_members", "state", "Cluster members known to this node, including itself, by state.", func(s *mpreg.Status) values {
		m := s.Members
		return each(map[string]int{"alive": m.Alive, "suspect": m.Suspect, "dead": m.Dead, "left": m.Left})
	}},
	{gauge, "mpreg_isolated", "", "1 if the node has not reached its peers or has lost them all, otherwise 0.",
		func(s *mpreg.Status) values { return values{"": flag(s.Isolated)} }},
	{gauge, "mpreg_certificate_expiry_timestamp_seconds", "certificate", "Unix time at which the node's certificate or a CA expires.",
		func(s *mpreg.Status) values { return timestamps(s.Certificates) }},
	{gauge, "mpreg_certificate_due_timestamp_seconds", "certificate", "Unix time from which the node's certificate or a CA should be renewed.",
		func(s *mpreg.Status) values { return timestamps(s.CertificatesDue) }},
	{gauge, "mpreg_links", "kind", "Open websocket connections, by kind of peer.", func(s *mpreg.Status) values {
		l := s.LinkKinds
		return each(map[string]int{"client": l.Clients, "json_client": l.JSONClients, "worker": l.Workers, "node": l.Nodes, "opening": l.Opening})
	}},
	{counter, "mpreg_reconnects_total", "", "Connections to other nodes reopened after a failure.",
		func(s *mpreg.Status) values { return one(s.Reconnects) }},
	{counter, "mpreg_link_bytes_total", "direction", "Bytes transferred on all connections, excluding TLS overhead.",
		func(s *mpreg.Status) values { return pair("in", s.LinkBytes.In, "out", s.LinkBytes.Out) }},
	{counter, "mpreg_gossip_bytes_total", "direction", "Bytes of membership gossip, included in mpreg_link_bytes_total.",
		func(s *mpreg.Status) values { return pair("in", s.GossipBytes.In, "out", s.GossipBytes.Out) }},
}

func flag(set bool) float64 {
	if set {
		return 1
	}
	return 0
}

func one[N int | int64](n N) values { return values{"": float64(n)} }

func pair(a string, n int64, b string, m int64) values {
	return values{a: float64(n), b: float64(m)}
}

func each[N int | int64](counts map[string]N) values {
	v := make(values, len(counts))
	for label, n := range counts {
		v[label] = float64(n)
	}
	return v
}

func timestamps(times map[string]time.Time) values {
	v := make(values, len(times))
	for label, t := range times {
		v[label] = float64(t.Unix())
	}
	return v
}

// refusals is like each but adds zeros for the capacity limits. Prometheus misses the first
// increase of a counter that does not start at zero.
func refusals(counts map[string]int64) values {
	v := values{"in_flight": 0, "in_flight_per_link": 0, "in_flight_bytes": 0, "links": 0, "max_concurrent": 0}
	maps.Copy(v, each(counts))
	return v
}

func newCondition(s *mpreg.Server, c *calls) *condition {
	condition := &condition{server: s, calls: c}
	for i := range readings {
		var labels []string
		if r := &readings[i]; r.label != "" {
			labels = []string{r.label}
		}
		condition.descs = append(condition.descs, prometheus.NewDesc(readings[i].name, readings[i].help, labels, nil))
	}
	return condition
}

func (c *condition) describe(to chan<- *prometheus.Desc) {
	for _, desc := range c.descs {
		to <- desc
	}
	to <- infoDesc
	to <- buildDesc
	to <- symptomDesc
	describeMembers(to)
	describeWorkers(to)
}

func (c *condition) collect(to chan<- prometheus.Metric) {
	s := c.server.Status()
	if s.NodeID == "" {
		return // the default server has no status until it starts serving
	}
	to <- prometheus.MustNewConstMetric(infoDesc, gauge, 1, s.Node, s.NodeID, s.Cluster, s.MpregVersion)
	to <- prometheus.MustNewConstMetric(buildDesc, gauge, 1, s.Version)
	var members []mpreg.Member
	if s.Members.Suspect+s.Members.Dead > 0 { // the list is large: it has every node's functions
		members = c.server.Members()
	}
	collectMembers(to, members)
	collectWorkers(to, s.Workers)
	collectSymptoms(to, s.Symptoms)
	for i := range readings {
		r, v := &readings[i], readings[i].read(&s)
		if r.label == "function" {
			v = c.bounded(v)
		}
		for label, n := range v {
			var labels []string
			if r.label != "" {
				labels = []string{label}
			}
			if r.kind == counter {
				to <- prometheus.MustNewConstMetricWithCreatedTimestamp(c.descs[i], counter, n, s.Started, labels...)
			} else {
				to <- prometheus.MustNewConstMetric(c.descs[i], r.kind, n, labels...)
			}
		}
	}
}

func collectSymptoms(to chan<- prometheus.Metric, symptoms []mpreg.Symptom) {
	counts := make(map[[2]string]float64)
	for i := range symptoms {
		counts[[2]string{symptoms[i].Kind, strings.ToValidUTF8(symptoms[i].Subject, "\uFFFD")}]++
	}
	for labels, n := range counts {
		to <- prometheus.MustNewConstMetric(symptomDesc, gauge, n, labels[:]...)
	}
}

// bounded merges the values of functions beyond the limit into "other".
func (c *condition) bounded(v values) values {
	sums := make(values, len(v))
	for name, n := range v {
		sums[c.calls.named(name).name] += n
	}
	return sums
}
