package httpapi

import (
	"context"

	"github.com/mpreg/mpreg/internal/nodestate"
	"github.com/mpreg/mpreg/internal/tracing"
)

// tracedContext returns the request's context, with the trace that its calls belong to.
func (c *httpCall) tracedContext() context.Context {
	node, header := c.handler.node, c.r.Header
	if !node.Reached(nodestate.Serving) {
		return c.r.Context() // the node has no context yet, and rejects the call
	}
	return tracing.ContextWithHTTP(c.r.Context(), node.Context(), header.Get("Traceparent"), header.Values("Tracestate")...)
}
