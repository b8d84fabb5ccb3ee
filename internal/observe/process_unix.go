//go:build unix

package observe

import (
	"syscall"
	"time"
)

// CPUTime returns the user and system time that the process has used, or 0 if that is unknown.
func CPUTime() time.Duration {
	var usage syscall.Rusage
	if syscall.Getrusage(syscall.RUSAGE_SELF, &usage) != nil {
		return 0
	}
	return time.Duration(usage.Utime.Nano() + usage.Stime.Nano())
}
