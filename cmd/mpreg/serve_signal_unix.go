//go:build unix

package main

import (
	"os"
	"os/signal"
	"syscall"
)

// notifyReplace relays the signal that replaces the workers. The customary SIGHUP already drains the node.
func notifyReplace(signals chan<- os.Signal) { signal.Notify(signals, syscall.SIGUSR2) }
