// Package mpregprom exports a node's metrics to Prometheus: call counts, latencies and sizes by
// function, and the node's status.
//
//	metrics := prometheus.NewRegistry()
//	err := mpregprom.Register(metrics, server)
//	...
//	server.Handle("GET /metrics", promhttp.HandlerFor(metrics, promhttp.HandlerOpts{}))
//
// See docs/reference/metrics.md for the list of metrics, and the dashboards directory for a
// Grafana dashboard and alerting rules.
package mpregprom

import (
	"errors"
	"fmt"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/mpreg/mpreg"
)

// An Option configures [Register].
type Option func(*options)

type options struct{ functions int }

// MaxFunctions limits the number of distinct values of the function label. The default is 100. Each
// function adds about 50 series for each value of the role label. Functions beyond the limit are
// counted together as "other". Built-in functions do not count toward the limit.
func MaxFunctions(n int) Option { return func(o *options) { o.functions = n } }

// Register registers the metrics of s with r. Calls that started earlier are not counted.
//
// It returns an error if r rejects the metrics, for example because it already has those of
// another node. To run several nodes in one process, give each a label:
//
//	mpregprom.Register(prometheus.WrapRegistererWith(prometheus.Labels{"node": s.Name()}, r), s)
func Register(r prometheus.Registerer, s *mpreg.Server, opts ...Option) error {
	o := options{functions: 100}
	for _, option := range opts {
		option(&o)
	}
	calls := newCalls(s.ID(), o.functions)
	err := r.Register(&collector{calls, newCondition(s, calls), &activity{server: s, calls: calls}})
	if _, twice := errors.AsType[prometheus.AlreadyRegisteredError](err); twice {
		return fmt.Errorf("mpregprom: another node's metrics are already registered: label each node's metrics with prometheus.WrapRegistererWith: %w", err)
	}
	if err != nil {
		return fmt.Errorf("mpregprom: %w", err)
	}
	s.Observe(calls.observe, mpreg.CommandFinished, mpreg.CommandFailed)
	return nil
}

// collector combines all of a node's metrics, so that registration is atomic.
type collector struct {
	calls     *calls
	condition *condition
	activity  *activity
}

// Describe implements [prometheus.Collector].
func (c *collector) Describe(to chan<- *prometheus.Desc) {
	c.calls.describe(to)
	c.condition.describe(to)
	c.activity.describe(to)
}

// Collect implements [prometheus.Collector].
func (c *collector) Collect(to chan<- prometheus.Metric) {
	c.calls.collect(to)
	c.condition.collect(to)
	c.activity.collect(to)
}
