// Package clientconn keeps a client connected to a cluster and retries its requests.
//
// A [Conn] implements [Transport] over a connection to one node at a time. It fails over when the
// connection breaks or the node drains, stops responding or is overloaded. It tries the configured
// URLs first and then referrals, the URLs of other members that its last node advertised.
// It also moves to a better node when its own asks for that; package steering has the policy.
//
// A Conn is safe for concurrent use, and [Conn.Close] waits for its goroutines. A [RoundTrip]
// belongs to one call at a time.
package clientconn
