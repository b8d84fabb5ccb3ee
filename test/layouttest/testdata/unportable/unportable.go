// Package unportable compiles only for Unix systems with 64 bits.
package unportable

import "syscall"

func values() (int, syscall.Signal) { return 1 << 40, syscall.SIGUSR2 }
