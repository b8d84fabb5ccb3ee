package process

import "time"

// Usage is what the members of a process group use together.
type Usage struct {
	CPU    time.Duration  // user and system time, including that of the children that they have waited for
	memory []func() int64 // of each member
}

// Memory returns the resident bytes. A shared page is divided among its processes. The first call takes time in proportion.
func (u Usage) Memory() (bytes int64) {
	for _, member := range u.memory {
		bytes += member()
	}
	return bytes
}

// CPUTime returns the CPU time of one process group, and whether it could be measured. It costs as much as [Usages].
func CPUTime(group int) (used time.Duration, ok bool) {
	usage, ok := Usages()[group]
	return usage.CPU, ok
}
