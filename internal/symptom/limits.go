package symptom

import (
	"errors"
	"fmt"
	"io/fs"
	"math"
	"os"
	"path"
	"runtime/metrics"
	"strconv"
	"strings"
	"syscall"

	"github.com/mpreg/mpreg/internal/health"
)

// A resource is near its limit from nearLimit of it, and critical from atLimit.
const (
	nearLimit = 0.85
	atLimit   = 0.98
)

// usage is how much of a resource is used. A limit of 0 is none, or is unknown.
type usage struct{ used, limit int64 }

func (u usage) share() float64 {
	if u.limit <= 0 {
		return 0
	}
	return float64(u.used) / float64(u.limit)
}

func (m *Monitor) limits() (list []health.Symptom) {
	cfg, root := &m.Node.Config, os.DirFS("/")
	running, bytes := m.Admission.Usage()
	for _, r := range []struct {
		subject, name, unit string
		usage
	}{
		{"memory", "Memory", " MiB", mebibytes(cgroupMemory(root))},
		{"heap", "The Go heap (GOMEMLIMIT)", " MiB", mebibytes(liveHeap())},
		{"file_descriptors", "The number of file descriptors", "", fileDescriptors(root)},
		{"links", "The number of connections (MPREG_MAX_LINKS)", "", usage{int64(m.Sessions.Len()), int64(cfg.MaxLinks)}},
		{"in_flight", "The number of requests (MPREG_MAX_IN_FLIGHT)", "", usage{running, int64(cfg.MaxInFlight)}},
		{"in_flight_bytes", "The memory of requests (MPREG_MAX_IN_FLIGHT_BYTES)", " bytes", usage{bytes, cfg.MaxInFlightBytes}},
	} {
		if r.share() >= nearLimit {
			list = append(list, health.Symptom{
				Kind: health.Limit, Subject: r.subject, Critical: r.share() >= atLimit,
				Summary: r.name + " is near its limit", Detail: fmt.Sprintf("%d of %d%s are in use.", r.used, r.limit, r.unit),
			})
		}
	}
	return list
}

func mebibytes(u usage) usage { return usage{u.used >> 20, u.limit >> 20} }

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

// fileDescriptors returns those of the process on Linux.
func fileDescriptors(root fs.FS) usage {
	open, err := fs.ReadDir(root, "proc/self/fd")
	limit := descriptorLimit()
	if errors.Is(err, syscall.EMFILE) {
		return usage{limit, limit}
	}
	return usage{int64(len(open)), limit}
}

// readNumber returns the number that follows a prefix on a line of a file, or 0.
func readNumber(root fs.FS, name, prefix string) int64 {
	data, _ := fs.ReadFile(root, name)
	for line := range strings.Lines(string(data)) {
		if text, ok := strings.CutPrefix(line, prefix); ok {
			n, _ := strconv.ParseInt(strings.TrimSpace(text), 10, 64)
			return n
		}
	}
	return 0
}
