package process

import (
	"os/exec"
	"syscall"
)

// isolate puts a process in its own process group, which ignores the console's Ctrl-C. Otherwise Ctrl-C would end it
// while this program still needs it to drain.
func isolate(cmd *exec.Cmd) {
	if cmd.SysProcAttr == nil {
		cmd.SysProcAttr = new(syscall.SysProcAttr)
	}
	cmd.SysProcAttr.CreationFlags |= syscall.CREATE_NEW_PROCESS_GROUP
}
