// Package clienttest tests the Python and JavaScript clients in the clients directory
// against real nodes and the protocol's test vectors. It contains only tests.
//
// The scripts in testdata/protocol use no SDK. They are a client and a worker that rely only
// on docs/protocol/json.md and docs/protocol/workers.md.
package clienttest
