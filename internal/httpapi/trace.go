package httpapi

import (
	"context"
	"net/http"

	"github.com/mpreg/mpreg/internal/nodestate"
	"github.com/mpreg/mpreg/internal/tracing"
)

// tracedContext returns ctx with the trace that the calls of a request with this header belong to.
func (h *Handler) tracedContext(ctx context.Context, header http.Header) context.Context {
	if !h.node.Reached(nodestate.Serving) {
		return ctx // the node has no context yet, and rejects the call
	}
	return tracing.ContextWithHTTP(ctx, h.node.Context(), header.Get("Traceparent"), header.Values("Tracestate")...)
}
