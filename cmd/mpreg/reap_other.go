//go:build !linux

package main

// reapOrphansDuring returns the result of work. Only on Linux does this program run as process 1.
func reapOrphansDuring(work func() int) int { return work() }
