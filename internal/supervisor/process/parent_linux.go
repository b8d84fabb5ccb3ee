package process

import "syscall"

// killWithParent makes the kernel kill the process when this program exits for any reason.
func killWithParent(a *syscall.SysProcAttr) { a.Pdeathsig = syscall.SIGKILL }
