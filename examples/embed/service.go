package main

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"net"
	"net/http"
	"sync/atomic"
	"time"

	"github.com/mpreg/mpreg"
)

// service is an HTTP server with a node mounted at /rpc. /health and /orders
// are its own JSON routes. The node accepts WebSocket connections at /rpc,
// and serves its HTTP API and health checks below that path.
type service struct {
	listener net.Listener
	web      *http.Server
	node     *mpreg.Server
}

// newService returns a service that serve will run on l.
func newService(l net.Listener, log *slog.Logger) (*service, error) {
	cfg, err := mpreg.ConfigFromEnv()
	if err != nil {
		return nil, err
	}
	cfg.Name = cmp.Or(cfg.Name, "orders")
	node, err := mpreg.NewServer(cfg,
		mpreg.WithMount("ws://"+l.Addr().String()+"/rpc"), // the public URL of the /rpc routes below
		mpreg.WithLogger(log.With("part", "mpreg")))
	if err != nil {
		return nil, err
	}
	b := newBook(map[string]int{"coffee": 450, "tea": 320})
	err = errors.Join(
		node.Register("orders.place", b.place),
		node.Register("orders.list", mpreg.Func(b.list, mpreg.Idempotent())))
	if err != nil {
		return nil, err
	}

	api := &api{node: node, log: log.With("part", "http")}
	mux := http.NewServeMux()
	mux.HandleFunc("GET /health", api.health)
	mux.HandleFunc("GET /orders", api.listOrders)
	mux.HandleFunc("POST /orders", api.placeOrder)
	mux.Handle("/rpc", node.HTTP()) // WebSocket clients do not follow a redirect to /rpc/
	mux.Handle("/rpc/", node.HTTP())
	web := &http.Server{
		Handler:           closeConnectionsBeforeDrain(node, mux),
		ReadHeaderTimeout: 10 * time.Second,
		ErrorLog:          slog.NewLogLogger(log.Handler(), slog.LevelWarn),
	}
	return &service{listener: l, web: web, node: node}, nil
}

// closeConnectionsBeforeDrain gives clients a second to stop reusing their
// connections. Shutdown closes idle ones, on which a client may just be sending.
func closeConnectionsBeforeDrain(node *mpreg.Server, next http.Handler) http.Handler {
	var stopping atomic.Bool
	node.BeforeDrain(func(ctx context.Context) error {
		stopping.Store(true)
		select {
		case <-time.After(time.Second):
		case <-ctx.Done():
		}
		return nil
	})
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if stopping.Load() {
			w.Header().Set("Connection", "close")
		}
		next.ServeHTTP(w, r)
	})
}

// serve runs the service until ctx is canceled, then shuts it down gracefully.
// The HTTP server stops first, while the node still serves the calls of its
// handlers. That leaves WebSockets open, so the node can then drain.
func (s *service) serve(ctx context.Context) error {
	ctx, stop := context.WithCancel(ctx)
	defer stop()
	web := make(chan error, 1)
	go func() {
		defer stop() // the node is unreachable without the HTTP server
		web <- s.web.Serve(s.listener)
	}()
	s.node.BeforeDrain(s.web.Shutdown)
	err := errors.Join(s.node.Serve(ctx), s.web.Close()) // Close ends the requests that have outlasted the timeout
	if webErr := <-web; !errors.Is(webErr, http.ErrServerClosed) {
		err = errors.Join(err, webErr)
	}
	return err
}
