// Package dispatch runs one command: it picks a node, forwards, retries and hedges.
package dispatch
