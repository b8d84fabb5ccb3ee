// Package session serves a node's connections to clients, workers and other nodes.
//
// The [Manager] accepts and dials connections and runs one session for each. A session
// authenticates its peer, admits its requests, passes them to the engine and writes the responses,
// as binary frames or JSON. A JSON peer may also register as a worker.
//
// Each session has one read loop, which must not block. A request runs inline on it, is relayed
// from it, or moves to another goroutine. Requests are pooled, so goroutines other than the owner
// may use one only while they hold the session's mutex. A session ends after all of its requests
// have finished.
package session
