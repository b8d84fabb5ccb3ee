// Package supervisortest tests how a node starts, watches and replaces worker processes. It contains only tests.
//
// The processes are real, so time is too. Rules that depend on time are tested in internal/supervisor and
// internal/worker, with a fake clock.
package supervisortest
