//go:build unix

package process

import (
	"os"
	"os/exec"
	"syscall"
)

// isolate puts a process in its own process group. Otherwise Ctrl-C would interrupt it along with
// this program, which may still need it to drain.
func isolate(cmd *exec.Cmd) {
	if cmd.SysProcAttr == nil {
		cmd.SysProcAttr = new(syscall.SysProcAttr)
	}
	cmd.SysProcAttr.Setpgid = !cmd.SysProcAttr.Setsid // a new session already has its own group
	killWithParent(cmd.SysProcAttr)
}

// kill kills a process and its process group.
func kill(cmd *exec.Cmd) {
	_ = syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL)
	_ = cmd.Process.Kill()
}

// signalOf returns the signal that ended a process. Failing that, it returns the one that its exit status
// stands for in a shell.
func signalOf(state *os.ProcessState) (own, shell syscall.Signal) {
	const shellOffset = 128
	if state == nil {
		return 0, 0
	}
	if status, ok := state.Sys().(syscall.WaitStatus); ok && status.Signaled() {
		return status.Signal(), 0
	}
	return 0, syscall.Signal(max(state.ExitCode()-shellOffset, 0))
}
