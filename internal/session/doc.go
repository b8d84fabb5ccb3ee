// Package session serves a node's connections to clients, workers and other nodes.
//
// The [Manager] accepts and dials connections and runs one session for each. A session authenticates its peer,
// admits the peer's requests, passes them to the engine and writes the responses, as binary frames or JSON. A JSON
// peer may also register as a worker.
//
// Each session has one read loop, which must not block. A request runs inline on the read goroutine, is relayed
// from there, or moves to another goroutine. Requests are pooled, so goroutines other than the owner may use a
// request only while they hold the session's mutex. A session ends after all of its requests have finished.
//
// # Vocabulary
//
//   - A link is a connection, and the peer is its other end. A dialed link is one that this node opened.
//   - The authenticator is the hook that turns credentials (token, certificate, headers) into an identity.
//   - A principal is an identity with its permissions. A peer without a principal is unauthenticated.
//   - An offer is the registration of a function. A supervised worker is a process that this node started.
//   - A delegation is a request that a worker makes on behalf of the caller of a function that it is running.
//   - A retired link is to take no new calls, but finishes those in flight.
//   - "u" is the ID of a request in the JSON protocol.
//
// # Reading order
//
// Start with session.go, then follow a call through request.go and response.go. manager.go, connect.go, dial.go and
// handshake.go open links. principal.go, local.go, auth.go, mutual.go and expiry.go decide who may do what. protocol.go
// hides the differences between the two protocols, whose messages arrive in frames.go and json.go.
package session
