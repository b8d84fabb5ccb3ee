//go:build !linux

package link

// unreadBytes returns 0, so no buffer is limited: only Linux counts socket buffers toward a memory limit.
func unreadBytes(uintptr) int64 { return 0 }

func shrinkReceiveBuffer(uintptr, int) (earlier int) { return 0 }

func restoreReceiveBuffer(uintptr, int) {}
