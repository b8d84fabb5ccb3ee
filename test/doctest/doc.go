// Package doctest checks README.md, CONTRIBUTING.md and docs. It has only
// tests. They compile and run the code that the documents show, in Go, Python,
// JavaScript and the shell. They also check that links lead somewhere, and that
// names, variables and options exist.
//
// Without a Python that has websockets, or a Node that has a WebSocket, the
// code in that language is skipped. With MPREG_TEST_PYTHON=require and
// MPREG_TEST_NODE=require in the environment the tests fail instead.
package doctest
