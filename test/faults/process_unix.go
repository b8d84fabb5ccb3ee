//go:build unix

package main

import (
	"context"
	"fmt"
	"os/exec"
	"syscall"
)

const exeSuffix = ""

// command returns a command that runs in a process group of its own. Unless memoryMiB is 0, that limits the memory of each
// of its processes. macOS ignores the limit.
func command(ctx context.Context, memoryMiB uint, args ...string) *exec.Cmd {
	if memoryMiB > 0 {
		// Go cannot set a limit between fork and exec. A limit on data spares the address space that runtimes only reserve.
		args = append([]string{"sh", "-c", fmt.Sprintf(`ulimit -S -d %d; exec "$@"`, memoryMiB<<10), "sh"}, args...)
	}
	cmd := exec.CommandContext(ctx, args[0], args[1:]...) //nolint:gosec // a test binary
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	return cmd
}

// killSubprocesses ends what a command has left running.
func killSubprocesses(cmd *exec.Cmd) {
	_ = syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL) // usually the group is empty
}
