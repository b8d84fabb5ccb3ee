// Package pythontest tests the JSON protocol with Python programs that rely only on
// docs/protocol/json.md and docs/protocol/workers.md. It contains only tests.
//
// The scripts in testdata are a client and a worker. Each runs with two websocket
// implementations that frame messages differently: the websockets package, and a minimal
// one that needs only the standard library. All tests are skipped without python3, and
// half of them without websockets. Set MPREG_TEST_PYTHON=require to fail instead.
package pythontest
