package process

import "syscall"

// endWithParent has the system kill a process when this program ends, however it ends.
func endWithParent(a *syscall.SysProcAttr) { a.Pdeathsig = syscall.SIGKILL }
