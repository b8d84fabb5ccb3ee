//go:build !linux

package link

// shrinkReceiveBuffer does nothing, because only Linux counts socket buffers toward a memory limit.
func shrinkReceiveBuffer(uintptr, int) (earlier int, ok bool) { return 0, false }

func restoreReceiveBuffer(uintptr, int) {}
