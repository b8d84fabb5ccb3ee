//go:build !unix && !windows

package observe

import "time"

// CPUTime returns 0, because this system does not report the time that a process has used.
func CPUTime() time.Duration { return 0 }
