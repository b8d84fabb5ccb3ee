// Package clienttest holds the clients for Python and JavaScript, in the folder clients, against real
// nodes and against the test vectors of the protocol. It has only tests.
package clienttest
