// Package clienttest tests the Python and JavaScript clients in the clients directory
// against real nodes and the protocol's test vectors. It contains only tests.
package clienttest
