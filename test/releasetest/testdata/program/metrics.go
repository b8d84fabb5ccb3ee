//go:build !firstrelease

package main

import (
	"fmt"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promhttp"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/mpregprom"
)

// addMetrics serves /metrics. It also registers a function that ignores cancellation,
// because mpreg_ignoring_calls has no series without one.
func addMetrics(s *mpreg.Server) error {
	registry := prometheus.NewRegistry()
	if err := mpregprom.Register(registry, s); err != nil {
		return err
	}
	s.Handle("GET /metrics", promhttp.HandlerFor(registry, promhttp.HandlerOpts{}))
	return s.Register("stuck", func() {
		fmt.Println("running")
		select {}
	})
}
