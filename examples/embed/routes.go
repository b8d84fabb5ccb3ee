package main

import (
	"encoding/json"
	"errors"
	"io"
	"log/slog"
	"net/http"
	"time"

	"github.com/mpreg/mpreg"
)

const (
	// callTimeout limits each function call made by a route.
	callTimeout = 5 * time.Second

	// maxBody is the maximum size of a request body, in bytes.
	maxBody = 64 << 10
)

// api implements the service's HTTP routes. They call the same functions as
// WebSocket clients do, but through an in-process client, which needs no
// connection and can reach any node in the cluster.
type api struct {
	node *mpreg.Server
	log  *slog.Logger
}

// call calls a function on behalf of the sender of r. With Server.Client, the
// routes would bypass any authentication and access rules of the node.
func (a *api) call(r *http.Request, function string, args ...any) (mpreg.Value, error) {
	client, err := a.node.ClientFor(r)
	if err != nil {
		return mpreg.Value{}, err
	}
	return client.With(mpreg.Timeout(callTimeout)).Call(r.Context(), function, args...)
}

// health reports the node's state. It needs no credentials, so it calls as the
// node. A load balancer should check /rpc/readyz instead.
func (a *api) health(w http.ResponseWriter, r *http.Request) {
	client := a.node.Client().With(mpreg.Timeout(callTimeout))
	status, err := mpreg.Call[mpreg.Status](r.Context(), client, "mpreg.status")
	if err != nil {
		a.fail(w, r, err)
		return
	}
	a.answer(w, r, http.StatusOK, map[string]string{"node": status.Node, "state": status.State})
}

// placeOrder forwards the body unchanged. The node decodes and validates it,
// just as it does for WebSocket calls.
func (a *api) placeOrder(w http.ResponseWriter, r *http.Request) {
	order, err := io.ReadAll(http.MaxBytesReader(w, r.Body, maxBody))
	if err != nil {
		a.fail(w, r, err)
		return
	}
	receipt, err := a.call(r, "orders.place", json.RawMessage(order))
	if err != nil {
		a.fail(w, r, err)
		return
	}
	a.answer(w, r, http.StatusCreated, receipt)
}

func (a *api) listOrders(w http.ResponseWriter, r *http.Request) {
	receipts, err := a.call(r, "orders.list")
	if err != nil {
		a.fail(w, r, err)
		return
	}
	a.answer(w, r, http.StatusOK, receipts)
}

func (a *api) answer(w http.ResponseWriter, r *http.Request, status int, body any) {
	w.Header().Set("Content-Type", "application/json")
	w.WriteHeader(status)
	if err := json.NewEncoder(w).Encode(body); err != nil {
		a.log.DebugContext(r.Context(), "cannot write response", "path", r.URL.Path, "err", err)
	}
}

// fail responds with the HTTP status for err. Server-side errors are logged in
// full, and the customer sees only the status text.
func (a *api) fail(w http.ResponseWriter, r *http.Request, err error) {
	if r.Context().Err() != nil {
		return // the client has disconnected
	}
	status := mpreg.HTTPStatus(err)
	if errors.Is(err, unknownProduct) {
		status = http.StatusNotFound
	}
	message := http.StatusText(status)
	if status >= http.StatusInternalServerError {
		a.log.WarnContext(r.Context(), "request failed", "method", r.Method, "path", r.URL.Path, "status", status, "err", err)
	} else if e, ok := errors.AsType[*mpreg.Error](err); ok {
		message = e.Message
	}
	switch status {
	case http.StatusUnauthorized:
		w.Header().Set("WWW-Authenticate", "Bearer")
	case http.StatusServiceUnavailable, http.StatusTooManyRequests:
		w.Header().Set("Retry-After", "1")
	}
	a.answer(w, r, status, map[string]string{"error": message})
}
