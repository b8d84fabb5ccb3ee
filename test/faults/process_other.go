//go:build !unix

package main

import (
	"context"
	"os/exec"
)

const exeSuffix = ".exe"

// command ignores the memory limit, so only the timeout ends a test that keeps allocating.
func command(ctx context.Context, _ uint, args ...string) *exec.Cmd {
	return exec.CommandContext(ctx, args[0], args[1:]...) //nolint:gosec // a test binary
}

// killSubprocesses does nothing, because this system has no process groups.
func killSubprocesses(*exec.Cmd) {}
