//go:build unix && !linux

package link

import "syscall"

func readSocket(fd uintptr, p []byte, _ *watchdog) (int, error) { return syscall.Read(int(fd), p) }

func writeSocket(fd uintptr, p []byte, _ *watchdog) (int, error) { return syscall.Write(int(fd), p) }
