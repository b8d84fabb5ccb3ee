package process

import (
	"bytes"
	"cmp"
	"errors"
	"os"
	"os/exec"
	"strconv"
	"sync"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

// killWithParent makes the kernel kill the process when this program exits for any reason. It does
// not extend to the children of the process.
func killWithParent(a *syscall.SysProcAttr) { a.Pdeathsig = syscall.SIGKILL }

// killGroupWithParent makes the kernel kill a process group when this program exits for any reason,
// or calls release. It holds a pipe whose I/O signal is SIGKILL and goes to the group: closing either
// end is an event at the other.
func killGroupWithParent(group int) (release func(), err error) {
	var ends [2]int
	if err := unix.Pipe2(ends[:], unix.O_CLOEXEC); err != nil {
		return func() {}, err
	}
	for _, end := range ends {
		for _, setting := range [][2]int{{unix.F_SETOWN, -group}, {unix.F_SETSIG, int(unix.SIGKILL)}, {unix.F_SETFL, unix.O_ASYNC}} {
			if err == nil {
				_, err = unix.FcntlInt(uintptr(end), setting[0], setting[1])
			}
		}
	}
	return func() { _, _ = unix.Close(ends[0]), unix.Close(ends[1]) }, err
}

// wait is like cmd.Wait, but calls exited as soon as the process has exited. At that time its
// children may still hold its output open, and its ID cannot have been reused.
func wait(cmd *exec.Cmd, exited func()) error {
	var err error = unix.EINTR
	for errors.Is(err, unix.EINTR) {
		err = unix.Waitid(unix.P_PID, cmd.Process.Pid, new(unix.Siginfo), unix.WEXITED|unix.WNOWAIT, nil)
	}
	if err == nil {
		exited()
	} else { // some sandboxes lack waitid
		defer exited()
	}
	return cmd.Wait()
}

// Indexes of the fields of /proc/PID/stat that follow the command name; see proc_pid_stat(5).
const (
	statGroup = 2
	statTimes = 11 // user and system time of the process, then of the children that it waited for
	statPages = 21 // resident

	statTick = 10 * time.Millisecond // the unit of the times
)

// Usages returns the usage of each process group, by its ID. It reads the status of every process on the machine.
func Usages() map[int]Usage {
	groups := make(map[int]Usage)
	entries, _ := os.ReadDir("/proc") // without it, no group is found
	for _, entry := range entries {
		if _, err := strconv.Atoi(entry.Name()); err != nil {
			continue
		}
		stat, _ := os.ReadFile("/proc/" + entry.Name() + "/stat") // empty if the process is gone
		fields := bytes.Fields(stat[bytes.LastIndexByte(stat, ')')+1:])
		if len(fields) <= statPages {
			continue
		}
		group := int(number(fields[statGroup]))
		usage := groups[group]
		for _, ticks := range fields[statTimes : statTimes+4] {
			usage.CPU += time.Duration(number(ticks)) * statTick
		}
		resident := number(fields[statPages]) * int64(os.Getpagesize())
		usage.memory = append(usage.memory, sync.OnceValue(func() int64 { return cmp.Or(proportionalSize(entry.Name()), resident) }))
		groups[group] = usage
	}
	return groups
}

// proportionalSize returns a process's share of the memory that it maps, or 0 if that cannot be read.
func proportionalSize(pid string) int64 {
	sums, _ := os.ReadFile("/proc/" + pid + "/smaps_rollup")
	_, rest, _ := bytes.Cut(sums, []byte("\nPss:"))
	kibibytes, _, _ := bytes.Cut(rest, []byte("kB"))
	return number(bytes.TrimSpace(kibibytes)) << 10
}

// number returns 0 for a malformed field.
func number(field []byte) int64 {
	n, _ := strconv.ParseInt(string(field), 10, 64)
	return n
}

// watchOOMKills returns a function that says whether the kernel has killed for lack of memory since now.
// Only the kernel's log names the victim, and reading that needs privileges.
func watchOOMKills() func() oomKill {
	before := countOOMKills()
	return func() oomKill {
		switch after := countOOMKills(); {
		case before == "" || after == "":
			return oomUnknown
		case before == after:
			return oomNone
		}
		return oomSome
	}
}

// countOOMKills returns the machine's counter, which includes the kills at the limit of a cgroup, or "".
func countOOMKills() string {
	stats, _ := os.ReadFile("/proc/vmstat")
	_, rest, _ := bytes.Cut(stats, []byte("\noom_kill "))
	count, _, _ := bytes.Cut(rest, []byte("\n"))
	return string(count)
}
