package mpreg

import (
	"log/slog"
	"os"

	"github.com/mpreg/mpreg/internal/admission"
	"github.com/mpreg/mpreg/internal/config"
	"github.com/mpreg/mpreg/internal/memlimit"
)

// A memoryLimit ties a node to the hard memory limit of its process. It is zero if there is none.
type memoryLimit struct {
	allowance memlimit.Allowance
	budgets   config.Budgets
	gauge     *memlimit.Gauge
}

// followMemoryLimit makes a node's controller observe the hard limit. given has the user's settings.
func followMemoryLimit(controller *admission.Controller, given config.Config) memoryLimit {
	root := os.DirFS("/")
	m := memoryLimit{allowance: memlimit.Find(root)}
	if m.allowance.Limit == 0 {
		return m
	}
	m.budgets = config.BudgetsFor(m.allowance.Basis(), given)
	m.gauge = memlimit.NewGauge(root, m.allowance, controller.Demand)
	controller.SetHardLimit(m.gauge, m.budgets)
	return m
}

func (m *memoryLimit) log(log *slog.Logger) {
	if m.gauge != nil {
		log.Info("memory limit found: these budgets apply while the process is near it",
			"limit_bytes", m.allowance.Limit, "available_bytes", m.allowance.Available,
			"max_in_flight", m.budgets.MaxInFlight, "max_in_flight_bytes", m.budgets.MaxInFlightBytes,
			"max_links", m.budgets.MaxLinks, "lease_memory_bytes", m.budgets.LeaseMemoryBytes)
	}
}

func (m *memoryLimit) close() {
	if m.gauge != nil {
		m.gauge.Close()
	}
}
