package link

import (
	"syscall"
	"time"
)

// pause blocks the thread for about d. time.Sleep would round d up to a millisecond.
func pause(d time.Duration) {
	duration := syscall.NsecToTimespec(d.Nanoseconds())
	_ = syscall.Nanosleep(&duration, nil) // a signal only ends it early
}
