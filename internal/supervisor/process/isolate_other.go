//go:build !unix && !windows

package process

import "os/exec"

func isolate(*exec.Cmd) {}
