//go:build !linux

package process

import (
	"os/exec"
	"syscall"
	"time"
)

func killWithParent(*syscall.SysProcAttr) {}

func killGroupWithParent(int) (release func(), err error) { return func() {}, nil }

// wait is like cmd.Wait, and calls exited when that returns.
func wait(cmd *exec.Cmd, exited func()) error {
	defer exited()
	return cmd.Wait()
}

// CPUTime reports that it cannot measure a process group on this system.
func CPUTime(int) (used time.Duration, ok bool) { return 0, false }

func watchOOMKills() func() oomKill { return func() oomKill { return oomUnknown } }
