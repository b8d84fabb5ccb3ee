package symptom

import (
	"errors"
	"io/fs"
	"math"
	"runtime/metrics"
	"syscall"

	"github.com/mpreg/mpreg/internal/memlimit"
)

// liveHeap compares only live objects with the limit, because the runtime lets garbage fill it.
func liveHeap() usage {
	samples := []metrics.Sample{{Name: "/gc/heap/live:bytes"}, {Name: "/gc/gomemlimit:bytes"}}
	metrics.Read(samples)
	return usage{int64(samples[0].Value.Uint64()), int64(min(samples[1].Value.Uint64(), math.MaxInt64))}
}

// fileDescriptors returns those of a process on Linux.
func fileDescriptors(root fs.FS, pid string) usage {
	open, err := fs.ReadDir(root, "proc/"+pid+"/fd")
	if errors.Is(err, syscall.EMFILE) && pid == "self" {
		return usage{descriptorLimit(), descriptorLimit()}
	}
	return usage{int64(len(open)), memlimit.ReadNumber(root, "proc/"+pid+"/limits", "Max open files")}
}

// closest returns the usage of the memory limit that is closest to being reached.
func closest(limits []memlimit.Limit) (most usage) {
	for _, l := range limits {
		if u := (usage{l.Used, l.Max}); u.share() > most.share() {
			most = u
		}
	}
	return most
}

// ownUlimit leaves out what the runtime can use again. Otherwise the usage would stay at its peak after a burst.
func ownUlimit(root fs.FS) usage {
	u := closest(memlimit.Ulimits(root, "self"))
	u.used = max(u.used-memlimit.Reusable(), 0)
	return u
}
