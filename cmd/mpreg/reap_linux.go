package main

import (
	"os"
	"os/signal"
	"runtime"

	"golang.org/x/sys/unix"
)

// Process 1, as in a container, inherits every orphan, which stays a zombie until it is waited for. But to wait for
// any child would take exit statuses from os/exec. Linux tells the two apart by thread: an orphan becomes a child of
// the main thread, and any other process is a child of the thread that started it.

// isInit reports whether this is process 1. Only during initialization is the main thread certain to be the current one.
var isInit = reserveMainThread()

func reserveMainThread() bool {
	if os.Getpid() != 1 {
		return false
	}
	runtime.LockOSThread()
	return true
}

// reapOrphansDuring returns the result of work. In process 1 it reaps orphans meanwhile. Only main may call it.
func reapOrphansDuring(work func() int) int {
	if !isInit {
		return work()
	}
	exits := make(chan os.Signal, 1)
	signal.Notify(exits, unix.SIGCHLD)
	result := make(chan int)
	go func() { result <- work() }()
	for {
		pid, _ := unix.Wait4(-1, nil, unix.WNOHANG|unix.WNOTHREAD, nil) // fails if there are no children
		if pid > 0 {
			continue
		}
		select {
		case <-exits:
		case status := <-result:
			return status
		}
	}
}
