// Package tracing propagates W3C trace context.
package tracing
