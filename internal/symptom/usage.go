package symptom

import (
	"errors"
	"io/fs"
	"math"
	"path"
	"runtime/metrics"
	"strconv"
	"strings"
	"syscall"
)

// liveHeap compares only live objects with the limit, because the runtime lets garbage fill it.
func liveHeap() usage {
	samples := []metrics.Sample{{Name: "/gc/heap/live:bytes"}, {Name: "/gc/gomemlimit:bytes"}}
	metrics.Read(samples)
	return usage{int64(samples[0].Value.Uint64()), int64(min(samples[1].Value.Uint64(), math.MaxInt64))}
}

// cgroupMemory returns the memory of the node's container or service on Linux, with its workers. It omits the page cache,
// which the kernel reclaims.
func cgroupMemory(root fs.FS) usage {
	groups, _ := fs.ReadFile(root, "proc/self/cgroup")
	for _, v := range []struct{ controller, mount, limit, anonymous string }{
		{"::", "sys/fs/cgroup", "memory.max", "anon "},
		{":memory:", "sys/fs/cgroup/memory", "memory.limit_in_bytes", "total_rss "},
	} {
		_, rest, _ := strings.Cut(string(groups), v.controller)
		own, _, _ := strings.Cut(rest, "\n")
		for _, dir := range []string{path.Join(v.mount, own), v.mount} { // a container may have its own group at the mount
			if limit := readNumber(root, path.Join(dir, v.limit), ""); limit > 0 {
				return usage{readNumber(root, path.Join(dir, "memory.stat"), v.anonymous), limit}
			}
		}
	}
	return usage{}
}

// processMemory returns the memory of a process on Linux, as counted by the resource limit that it is closest to.
func processMemory(root fs.FS, pid string) (closest usage) {
	for name, field := range map[string]string{"Max data size": "VmData:", "Max address space": "VmSize:"} {
		if limit := readNumber(root, "proc/"+pid+"/limits", name); limit > 0 {
			if u := (usage{readNumber(root, "proc/"+pid+"/status", field) << 10, limit}); u.share() > closest.share() {
				closest = u
			}
		}
	}
	return closest
}

// fileDescriptors returns those of a process on Linux.
func fileDescriptors(root fs.FS, pid string) usage {
	open, err := fs.ReadDir(root, "proc/"+pid+"/fd")
	if errors.Is(err, syscall.EMFILE) && pid == "self" {
		return usage{descriptorLimit(), descriptorLimit()}
	}
	return usage{int64(len(open)), readNumber(root, "proc/"+pid+"/limits", "Max open files")}
}

// readNumber returns the number that follows a prefix on a line of a file, or 0.
func readNumber(root fs.FS, name, prefix string) int64 {
	data, _ := fs.ReadFile(root, name)
	for line := range strings.Lines(string(data)) {
		if text, ok := strings.CutPrefix(line, prefix); ok {
			text, _, _ = strings.Cut(strings.TrimSpace(text), " ")
			n, _ := strconv.ParseInt(text, 10, 64)
			return n
		}
	}
	return 0
}
