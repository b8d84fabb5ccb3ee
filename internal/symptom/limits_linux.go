package symptom

import (
	"math"
	"syscall"
)

func descriptorLimit() int64 {
	var limit syscall.Rlimit
	_ = syscall.Getrlimit(syscall.RLIMIT_NOFILE, &limit) // it stays unknown
	return int64(min(limit.Cur, math.MaxInt64))
}
