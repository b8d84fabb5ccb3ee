// Package pythontest tests the JSON protocol with programs that are not written
// in Go, and use only what docs/protocol/json.md says. It has only tests.
//
// The programs are Python scripts in testdata: a caller and a worker. Each runs
// with two websockets, which frame their messages differently: that of the
// package websockets, if a Python has it, and one of some sixty lines that
// needs only the standard library. Without python3 the tests are skipped;
// without websockets half of them are missing. With MPREG_TEST_PYTHON=require
// in the environment they fail instead.
package pythontest
