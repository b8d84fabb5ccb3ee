//go:build !linux

package link

import (
	"runtime"
	"time"
)

// pause only yields: time.Sleep may round d up to a millisecond or more.
func pause(time.Duration) { runtime.Gosched() }
