//go:build unix

package process

import (
	"os/exec"
	"syscall"
)

// alone gives a process a group of its own. Otherwise a terminal would interrupt it together with this
// program, which may still need it to finish its work.
func alone(cmd *exec.Cmd) {
	if cmd.SysProcAttr == nil {
		cmd.SysProcAttr = new(syscall.SysProcAttr)
	}
	cmd.SysProcAttr.Setpgid = !cmd.SysProcAttr.Setsid // a session has a group of its own
	endWithParent(cmd.SysProcAttr)
}

// kill ends a process and its children.
func kill(cmd *exec.Cmd) {
	_ = syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL)
	_ = cmd.Process.Kill()
}
