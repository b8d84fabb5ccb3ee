//go:build !linux

package link

import "syscall"

// limitUnsent does nothing: pings and pongs may wait behind what the system's buffer holds.
func limitUnsent(syscall.Conn, int) {}
