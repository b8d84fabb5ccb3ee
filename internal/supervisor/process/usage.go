package process

import "time"

// Usage is what the members of a process group use together.
type Usage struct {
	CPU         time.Duration // user and system time, including that of the children that they have waited for
	MemoryBytes int64         // resident; a shared page counts for each member
}

// CPUTime returns the CPU time of one process group, and whether it could be measured. It costs as much as [Usages].
func CPUTime(group int) (used time.Duration, ok bool) {
	usage, ok := Usages()[group]
	return usage.CPU, ok
}
