// Package mpregprom makes the metrics of a node for Prometheus: what it does with calls, by
// function, and the condition that it is in. docs/operations/monitoring.md lists them, and the
// directory dashboards has a dashboard for Grafana and alerts.
package mpregprom

import (
	"errors"
	"fmt"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/mpreg/mpreg"
)

// An Option is an option of [Register].
type Option func(*options)

type options struct{ functions int }

// MaxFunctions sets how many functions have metrics of their own, 100 by default. Each costs
// some 50 series for each role in which the node has to do with it. All further functions
// count as one, "other".
func MaxFunctions(n int) Option { return func(o *options) { o.functions = n } }

// Register adds the metrics of a node to r. Calls that began before that are not counted.
//
// The error says why r refuses the metrics. If r has those of another node, because several
// nodes run in one process, give each of them a label:
//
//	mpregprom.Register(prometheus.WrapRegistererWith(prometheus.Labels{"node": s.Name()}, r), s)
func Register(r prometheus.Registerer, s *mpreg.Server, opts ...Option) error {
	o := options{functions: 100}
	for _, option := range opts {
		option(&o)
	}
	calls := newCalls(s.ID(), o.functions)
	err := r.Register(&collector{calls, newCondition(s, calls)})
	if _, twice := errors.AsType[prometheus.AlreadyRegisteredError](err); twice {
		return fmt.Errorf("mpregprom: another node's metrics are already registered: label each node's metrics with prometheus.WrapRegistererWith: %w", err)
	}
	if err != nil {
		return fmt.Errorf("mpregprom: %w", err)
	}
	s.Observe(calls.observe, mpreg.CommandFinished, mpreg.CommandFailed)
	return nil
}

// collector has all metrics of a node, so that a registerer takes all or none.
type collector struct {
	calls     *calls
	condition *condition
}

// Describe implements [prometheus.Collector].
func (c *collector) Describe(to chan<- *prometheus.Desc) {
	c.calls.describe(to)
	c.condition.describe(to)
}

// Collect implements [prometheus.Collector].
func (c *collector) Collect(to chan<- prometheus.Metric) {
	c.calls.collect(to)
	c.condition.collect(to)
}
