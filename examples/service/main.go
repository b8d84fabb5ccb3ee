// Service is a small shop that you can use as a template for your own service.
// Two stores each keep the orders of one region, and a third service builds
// reports from them. They run as one process or as three; see README.md.
package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"os/signal"
	"syscall"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promhttp"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/mpregprom"
	"github.com/mpreg/mpreg/page"
)

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	err := run(ctx, os.Args[1:])
	stop()
	if err != nil {
		fmt.Fprintln(os.Stderr, "service:", err)
		os.Exit(1)
	}
}

func run(ctx context.Context, args []string) error {
	switch {
	case len(args) == 1 && args[0] == "all":
		return serve(ctx, "shop", registerAll)
	case len(args) == 2 && args[0] == "store":
		return serve(ctx, "store-"+args[1], newStore(args[1]).register)
	case len(args) == 1 && args[0] == "reports":
		return serve(ctx, "reports", registerReports)
	case len(args) == 1 && args[0] == "tour":
		return runTour(ctx)
	}
	return errors.New(`expected "all", "store REGION", "reports" or "tour" (see examples/service/README.md)`)
}

// registerAll puts the whole shop on one node.
func registerAll(server *mpreg.Server) error {
	return errors.Join(newStore("eu").register(server), newStore("us").register(server), registerReports(server))
}

// serve runs a node until ctx is canceled and the node has drained. The port,
// peers, certificate and token come from the environment.
func serve(ctx context.Context, name string, register func(*mpreg.Server) error) error {
	cfg, err := mpreg.ConfigFromEnv()
	if err != nil {
		return err
	}
	if cfg.Name == "" {
		cfg.Name = name
	}
	server, err := mpreg.NewServer(cfg)
	if err != nil {
		return err
	}
	if err := errors.Join(register(server), mpregprom.Register(prometheus.DefaultRegisterer, server)); err != nil {
		return err
	}
	server.Handle("GET /metrics", promhttp.Handler()) // requires the token
	page.Add(server)
	return server.Serve(ctx)
}

// runTour joins the cluster for as long as the tour takes, and calls through its own node.
func runTour(ctx context.Context) error {
	cfg, err := mpreg.ConfigFromEnv()
	if err != nil {
		return err
	}
	cfg.Name, cfg.Port = "tour", 0 // any free port
	server, err := mpreg.NewServer(cfg)
	if err != nil {
		return err
	}
	ctx, stop := context.WithCancel(ctx)
	served := make(chan error, 1)
	go func() { served <- server.Serve(ctx) }()
	if err = server.Ready(ctx); err == nil {
		client := server.Client().With(mpreg.WaitForRoute(), mpreg.Timeout(time.Minute)) // providers may still be starting
		err = tour(mpreg.NewContext(ctx, client), os.Stdout)
	}
	stop()
	return cmp.Or(<-served, err)
}
