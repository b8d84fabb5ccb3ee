//go:build !linux

package process

import (
	"os/exec"
	"syscall"
)

func killWithParent(*syscall.SysProcAttr) {}

func killGroupWithParent(int) (release func(), err error) { return func() {}, nil }

// wait is like cmd.Wait, and calls exited when that returns.
func wait(cmd *exec.Cmd, exited func()) error {
	defer exited()
	return cmd.Wait()
}

// Usages returns nil, because process groups are not measured on this system.
func Usages() map[int]Usage { return nil }

func watchOOMKills() func() oomKill { return func() oomKill { return oomUnknown } }
