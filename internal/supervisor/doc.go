// Package supervisor runs a node's worker processes, authenticates them, and replaces those that exit
// or hang.
//
// The processes connect to a dedicated loopback port, each with its own token. So they need neither
// a certificate nor access to the node's main port, and their tokens are useless elsewhere.
//
// A [Supervisor] is safe for concurrent use, except that Wait must follow Stop.
package supervisor
