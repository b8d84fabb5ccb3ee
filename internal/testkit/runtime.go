package testkit

import "testing"

// Bun returns the JavaScript runtime Bun. Without it, the test is skipped, or fails if MPREG_TEST_RUNTIMES=require.
func Bun(t testing.TB) Interpreter {
	t.Helper()
	program := Program(t, "MPREG_TEST_RUNTIMES", "bun")
	return Interpreter{"bun", ".mjs", []string{program, "--no-install"}, []string{"DO_NOT_TRACK=1"}}
}

// Deno is like [Bun] for Deno, with the permissions that the manual names.
func Deno(t testing.TB) Interpreter {
	t.Helper()
	program := Program(t, "MPREG_TEST_RUNTIMES", "deno")
	args := []string{program, "run", "--no-lock", "--no-prompt", "--allow-net", "--allow-env", "--allow-read"}
	return Interpreter{"deno", ".mjs", args, []string{"DENO_NO_UPDATE_CHECK=1"}}
}
