// Package supervisor runs a node's worker processes, authenticates them, restarts those that exit
// or hang, and replaces them on request without losing calls.
//
// Each process that the node should have is a slot, which starts one child after another. A child
// owns its process until that has exited, even if the slot has moved on to the next.
//
// The processes connect to a dedicated loopback port, each with its own token. So they need neither
// a certificate nor access to the node's main port, and their tokens are useless elsewhere.
//
// A [Supervisor] is safe for concurrent use, except that Wait must follow Stop.
package supervisor
