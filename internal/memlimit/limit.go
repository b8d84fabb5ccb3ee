// Package memlimit finds the hard memory limits of a process, and measures how much more memory it can use.
//
// A hard limit is one at which the process dies: that of its cgroup, of a parent of that group, or a ulimit. They are
// read from /proc and /sys, so on other systems the user must name the limit. GOMEMLIMIT is not one, because the
// runtime may exceed it.
package memlimit

import (
	"cmp"
	"embed"
	"io/fs"
	"os"
	"path"
	"runtime"
	"slices"
	"strconv"
	"strings"
)

// A Limit is a hard limit, and the memory that counts toward it, in bytes.
type Limit struct {
	Max, Used int64

	// Virtual reports whether mapped memory counts even if it is not resident, as it does for a ulimit.
	Virtual bool

	// Sockets reports whether the kernel's socket buffers count, as they do in version 2 of cgroups.
	Sockets bool
}

// unlimited is less than the number by which version 1 of cgroups says that there is no limit.
const unlimited = 1 << 60

// A hierarchy describes the files of one version of cgroups.
type hierarchy struct {
	controller, mount, limitFile string

	// usage lists the lines of memory.stat that count as used. The page cache does not, because the kernel reclaims it.
	usage []string
}

var hierarchies = []hierarchy{
	{"", "sys/fs/cgroup", "memory.max", []string{"anon ", "shmem ", "sock "}},
	{"memory", "sys/fs/cgroup/memory", "memory.limit_in_bytes", []string{"total_rss ", "total_shmem "}},
}

// SystemRoot returns the file system that has /proc and /sys. On Windows it is empty, because such paths would be on the
// current drive, where they say nothing about this process.
func SystemRoot() fs.FS {
	if runtime.GOOS == "windows" {
		return embed.FS{}
	}
	return os.DirFS("/")
}

// Cgroups returns the limits of this process's cgroup and of its parents. Their usage includes the other processes in
// those groups, such as workers. root is the root of the file system.
func Cgroups(root fs.FS) (limits []Limit) {
	for line := range strings.Lines(readFile(root, "proc/self/cgroup")) {
		_, rest, _ := strings.Cut(strings.TrimSpace(line), ":")
		controllers, group, _ := strings.Cut(rest, ":")
		for _, h := range hierarchies {
			if slices.Contains(strings.Split(controllers, ","), h.controller) {
				limits = append(limits, h.limits(root, group)...)
			}
		}
	}
	return limits
}

// limits returns the limits from group up to the mount. A container may have its own group there, whatever its path is.
func (h hierarchy) limits(root fs.FS, group string) (limits []Limit) {
	for dir := path.Join(h.mount, path.Join("/", group)); strings.HasPrefix(dir, h.mount); dir = path.Dir(dir) {
		l := Limit{Max: ReadNumber(root, path.Join(dir, h.limitFile), ""), Sockets: slices.Contains(h.usage, "sock ")}
		if l.Max <= 0 {
			continue
		}
		stat := readFile(root, path.Join(dir, "memory.stat"))
		if inherited := numberIn(stat, "hierarchical_memory_limit "); inherited > 0 { // covers parents that are not mounted
			l.Max = min(l.Max, inherited)
		}
		for _, prefix := range h.usage {
			l.Used += numberIn(stat, prefix)
		}
		if l.Max < unlimited {
			limits = append(limits, l)
		}
	}
	return limits
}

// Ulimits returns the limits on the data and the address space of a process. pid may be "self".
func Ulimits(root fs.FS, pid string) (limits []Limit) {
	table := readFile(root, "proc/"+pid+"/limits")
	for _, r := range []struct{ limit, usage string }{{"Max data size", "VmData:"}, {"Max address space", "VmSize:"}} {
		if limit := numberIn(table, r.limit); limit > 0 && limit < unlimited {
			kib := ReadNumber(root, "proc/"+pid+"/status", r.usage)
			limits = append(limits, Limit{Max: limit, Used: kib << 10, Virtual: true})
		}
	}
	return limits
}

// An Allowance is the hard limit that leaves the Go runtime of this process the least memory. It is zero if there is no
// limit.
type Allowance struct {
	Limit int64

	// Available is how much memory the runtime may have. That is Limit without the memory that the runtime does not manage,
	// such as that of workers, of C code and of thread stacks. It exceeds Limit if the process has allocated pages that it
	// has never touched, because those take no memory.
	Available int64

	Virtual, Sockets bool // see Limit

	latest int64 // Available, by the latest reading alone; see after
}

// Find returns the current allowance. root is the root of the file system. A positive setting replaces the limits that the
// system reports, and a negative one means that there is no limit.
func Find(root fs.FS, setting int64) Allowance {
	switch {
	case setting < 0:
		return Allowance{}
	case setting > 0:
		now := readRuntime()
		used := cmp.Or(ReadNumber(root, "proc/self/status", "RssAnon:")<<10, now.resident) // only Linux has the file
		return tightest([]Limit{{Max: min(setting, unlimited), Used: used}}, now)
	}
	return tightest(append(Cgroups(root), Ulimits(root, "self")...), readRuntime())
}

// threadReserve is kept free below a virtual limit. With cgo, each new thread maps a stack of 8 MiB.
const threadReserve = 32 << 20

func tightest(limits []Limit, now runtimeStats) (least Allowance) {
	for _, l := range limits {
		available := l.Max - l.Used + now.resident
		switch {
		case l.Virtual:
			available = l.Max - max(l.Used-now.mapped, 0) - min(threadReserve, l.Max/16)
		case l.Used == 0: // the system does not report its usage
			available = l.Max
		case available > l.Max: // the runtime always has a few untouched pages, which it uses under load
			available = max(available-l.Max/negligibleDivisor, l.Max)
		}
		if least.Limit == 0 || available < least.Available {
			least = Allowance{Limit: l.Max, Available: available, Virtual: l.Virtual, Sockets: l.Sockets, latest: available}
		}
	}
	return least
}

// after returns a without the untouched pages that the previous allowance did not have. New buffers are untouched only for
// a moment.
func (a Allowance) after(previous Allowance) Allowance {
	a.Available = min(a.Available, max(previous.latest, a.Limit))
	return a
}

// softLimitPercent is the percentage of the available memory that garbage should not exceed.
const softLimitPercent = 85

// SoftLimit returns a suitable GOMEMLIMIT in bytes, or 0 if there is no hard limit. If other processes fill a cgroup, this
// one cannot help by shrinking to nothing, so the result has a floor.
func (a Allowance) SoftLimit() int64 {
	floor := a.Limit / 4
	if a.Virtual {
		floor = a.Limit / 64
	}
	return min(max(a.Available, floor), a.Limit) / 100 * softLimitPercent
}

// ReadNumber returns the number that follows a prefix on a line of a file, or 0.
func ReadNumber(root fs.FS, name, prefix string) int64 { return numberIn(readFile(root, name), prefix) }

func readFile(root fs.FS, name string) string {
	data, _ := fs.ReadFile(root, name) // a missing file sets no limit
	return string(data)
}

func numberIn(text, prefix string) int64 {
	for line := range strings.Lines(text) {
		if rest, ok := strings.CutPrefix(line, prefix); ok {
			digits, _, _ := strings.Cut(strings.TrimSpace(rest), " ")
			n, _ := strconv.ParseInt(digits, 10, 64) // "max" and "unlimited" are 0
			return n
		}
	}
	return 0
}
