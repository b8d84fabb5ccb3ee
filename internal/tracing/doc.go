// Package tracing propagates W3C Trace Context between contexts and requests.
//
// A [Trace] is read from an incoming request into a context, and written from there into outgoing
// requests. The innermost trace of a context applies to a function's Info, its nested calls and
// relayed commands. Traces are immutable, and header maps are copied before they are changed.
package tracing
