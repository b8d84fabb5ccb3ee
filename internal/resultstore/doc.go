// Package resultstore keeps intermediate results for commands on other nodes.
//
// Instead of returning a large result, a node holds it in its [Store] and returns a lease: a random
// token that expires. Any node with the token can read the result or a part of it, renew the lease
// or release it. Results stay in memory up to a limit and spill to a temporary file beyond it. The
// Store also caches results read from other nodes or from that file. The package does no network
// I/O.
//
// A Store is safe for concurrent use after [Store.Open]. It holds no lock during file I/O or while
// it runs callbacks.
package resultstore
