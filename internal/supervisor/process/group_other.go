//go:build !unix

package process

import (
	"os"
	"os/exec"
	"syscall"
)

func kill(cmd *exec.Cmd) { _ = cmd.Process.Kill() }

func signalOf(*os.ProcessState) (own, shell syscall.Signal) { return 0, 0 }
