// Package coordinator executes the call graph of a request.
package coordinator
