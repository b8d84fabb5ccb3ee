package main

import (
	"net/http"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/collectors"
	"github.com/prometheus/client_golang/prometheus/promhttp"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/mpregprom"
)

// maxScrapes bounds the requests for metrics that are answered at a time. Several Prometheus
// servers can ask at once, but a caller that asks without pause can't keep the node from its
// calls.
const maxScrapes = 4

// addMetrics offers the metrics of the node and of its process at /metrics. They are for
// callers that may call functions, unless a flag opens them to all.
func (c *serveCommand) addMetrics(server *mpreg.Server) error {
	metrics := prometheus.NewRegistry()
	metrics.MustRegister(collectors.NewGoCollector(), collectors.NewProcessCollector(collectors.ProcessCollectorOpts{}))
	if err := mpregprom.Register(metrics, server); err != nil {
		return err
	}
	handle := server.Handle
	if c.OpenMetrics {
		handle = server.HandlePublic
	}
	scrape := promhttp.HandlerFor(metrics, promhttp.HandlerOpts{MaxRequestsInFlight: maxScrapes})
	handle("GET /metrics", http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Vary", "Accept, Accept-Encoding") // older versions of promhttp omit it
		scrape.ServeHTTP(w, r)
	}))
	return nil
}
