package main

import (
	"fmt"
	"os"
	"runtime"
	"strings"
	"sync"
	"syscall"
)

const canLimitMemory = true

// mappingSlack is added to a limit. A limit on data counts what is mapped, whereas a container's counts only what is
// resident, and a heap with gaps needs more of the former.
const mappingSlack = 48 * mib

// limitMemory lets this process use about size more bytes. A limit on data stands in for that of a container, because it
// needs no privileges.
func limitMemory(size int) error {
	startThreads(16) // their stacks count as data
	status, err := os.ReadFile("/proc/self/status")
	if err != nil {
		return err
	}
	_, rest, _ := strings.Cut(string(status), "VmData:")
	var usedKiB int
	if _, err := fmt.Sscan(rest, &usedKiB); err != nil {
		return fmt.Errorf("reading VmData in /proc/self/status: %w", err)
	}
	limit := uint64(usedKiB*kib + size + mappingSlack)
	return syscall.Setrlimit(syscall.RLIMIT_DATA, &syscall.Rlimit{Cur: limit, Max: limit})
}

// startThreads makes the runtime start n threads, which it keeps for later use.
func startThreads(n int) {
	var locked, ended sync.WaitGroup
	locked.Add(n)
	for range n {
		ended.Go(func() {
			runtime.LockOSThread()
			defer runtime.UnlockOSThread()
			locked.Done()
			locked.Wait()
		})
	}
	ended.Wait()
}
