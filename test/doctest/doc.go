// Package doctest tests the manual. It compiles and runs the Go, Python, JavaScript and shell code that
// the Markdown files show, and checks that their links, names, variables and options exist.
//
// In a "console" block, a line that starts with "$ " is a command, "> " continues it, and the following
// lines are its output, in which "..." matches any text.
//
// Python code is skipped if no Python has the websockets package, and JavaScript code if Node.js has no
// WebSocket. With MPREG_TEST_PYTHON=require and MPREG_TEST_NODE=require, those tests fail instead.
package doctest
