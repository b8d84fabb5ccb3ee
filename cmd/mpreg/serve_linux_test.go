package main

import (
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"github.com/mpreg/mpreg/internal/testkit"
)

// nodeProcess is mpreg serve in a process of its own.
type nodeProcess struct {
	*exec.Cmd
	t   *testing.T
	log journal
}

// startProcess runs a node until the test ends. It skips the test if the system denies the attributes.
func startProcess(t *testing.T, attributes *syscall.SysProcAttr, args ...string) *nodeProcess {
	t.Helper()
	node := &nodeProcess{Cmd: exec.CommandContext(t.Context(), build(t), append([]string{"serve", "--port", "0"}, args...)...), t: t}
	node.Stderr = &node.log
	node.SysProcAttr = attributes
	switch err := node.Start(); {
	case err != nil && attributes != nil:
		t.Skip(err)
	case err != nil:
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = node.Wait() })
	return node
}

func (n *nodeProcess) awaitLog(text string) {
	n.t.Helper()
	testkit.Eventually(n.t, "the log contains "+text, func() bool { return strings.Contains(n.log.String(), text) })
}

func (n *nodeProcess) replaceWorkers() {
	n.t.Helper()
	if err := n.Process.Signal(syscall.SIGUSR2); err != nil {
		n.t.Fatal(err)
	}
}

func TestReplacementFollowsSymbolicLink(t *testing.T) {
	current := filepath.Join(t.TempDir(), "current")
	deploy := func() string {
		release := t.TempDir()
		if err := errors.Join(os.Symlink(release, current+".new"), os.Rename(current+".new", current)); err != nil {
			t.Fatal(err)
		}
		return filepath.Join(release, "started")
	}
	await := func(file string) {
		testkit.Eventually(t, "a process starts in "+file, func() bool { return os.Remove(file) == nil })
	}
	build(t)
	first := deploy()
	t.Chdir(current)
	node := startProcess(t, nil, "--", "/bin/sh", "-c", "touch started; cat")
	await(first)
	second := deploy()
	node.replaceWorkers()
	await(second)
}

// TestServeReplacesOnSignal: a second signal restarts a replacement that is waiting, and a third reports a failure.
func TestServeReplacesOnSignal(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	script := `[ ! -e "$0/broken" ] || { echo syntax error; exit 1; }; echo "$MPREG_URL $MPREG_TOKEN" > "$0/new"; mv "$0/new" "$0/key"; cat`
	node := startProcess(t, nil, "--", "/bin/sh", "-c", script, dir)
	key := filepath.Join(dir, "key")
	awaitProcess := func() {
		testkit.Eventually(t, "a process starts", func() bool { return os.Rename(key, key+".taken") == nil })
	}
	for range 2 {
		awaitProcess()
		node.replaceWorkers()
	}
	node.awaitLog("replacement of worker processes starts again")
	awaitProcess()
	defer registerWith(t, key+".taken").Close()
	node.awaitLog("worker processes replaced")

	if err := os.WriteFile(filepath.Join(dir, "broken"), nil, 0o600); err != nil {
		t.Fatal(err)
	}
	node.replaceWorkers()
	node.awaitLog(`level=ERROR msg="replacement of worker processes failed" err="replaced 0 of 1 processes: new worker`)
	node.awaitLog("failed to start: exit status 1 (last output")
}

func TestServeReplaceTimeout(t *testing.T) {
	node := startProcess(t, nil, "--replace-timeout", "50ms", "--", "cat")
	node.awaitLog("worker process started")
	node.replaceWorkers()
	node.awaitLog("--replace-timeout of 50ms exceeded")
}

// TestServeAsInit: the children of crashed workers leave no zombies, and the workers keep their exit status.
func TestServeAsInit(t *testing.T) {
	t.Parallel()
	namespace := &syscall.SysProcAttr{Cloneflags: syscall.CLONE_NEWPID}
	if os.Getuid() != 0 {
		namespace.Cloneflags |= syscall.CLONE_NEWUSER
		namespace.UidMappings = []syscall.SysProcIDMap{{HostID: os.Getuid(), Size: 1}}
	}
	script := `[ ! -e "$0" ] || exec cat; sleep 600 & sleep 600 & exit 7`
	repaired := filepath.Join(t.TempDir(), "repaired")
	node := startProcess(t, namespace, "--workers", "4", "--", "/bin/sh", "-c", script, repaired)
	node.awaitLog("pause=200ms")
	if err := os.WriteFile(repaired, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	testkit.Eventually(t, "the node's only children are its workers", func() bool {
		return childrenOf(node.Process.Pid) == strings.Repeat("(cat)", 4)
	})
	if log := node.log.String(); strings.Count(log, `err="exit status 7"`) != strings.Count(log, "worker process exited") {
		t.Errorf("an exit status is missing:\n%s", log)
	}
}

// childrenOf returns the names of a process's children, including zombies, each in parentheses.
func childrenOf(pid int) (names string) {
	files, _ := filepath.Glob("/proc/[0-9]*/stat")
	for _, file := range files {
		stat, _ := os.ReadFile(file)
		if fields := strings.Fields(string(stat)); len(fields) > 3 && fields[3] == strconv.Itoa(pid) {
			names += fields[1]
		}
	}
	return names
}

func TestServeFollowsItsMemoryLimit(t *testing.T) {
	testkit.Large(t)
	for given, wantSet := range map[string]bool{"": true, "off": false, "1GiB": false} {
		node := &nodeProcess{Cmd: exec.CommandContext(t.Context(), "prlimit", "--data=2000000000", build(t), "serve", "--port", "0"), t: t}
		node.Env = append(os.Environ(), "GOMEMLIMIT="+given)
		node.Stderr = &node.log
		testkit.Must(t, node.Start())
		t.Cleanup(func() { _ = node.Wait() })
		node.awaitLog("memory limit found")
		if got := strings.Contains(node.log.String(), "set GOMEMLIMIT"); got != wantSet {
			t.Errorf("with GOMEMLIMIT=%s, the node has set its own: %v, want %v", given, got, wantSet)
		}
	}
}

func TestServeObeysTheMemoryLimitSetting(t *testing.T) {
	testkit.Large(t)
	for setting, want := range map[string]struct {
		limit   string // as logged; empty if there is none
		warning bool
	}{
		"-1":         {},
		"512MiB":     {limit: "536870912"},
		"2000000000": {limit: "2000000000", warning: true}, // a part of the ulimit is not available
	} {
		node := &nodeProcess{Cmd: exec.CommandContext(t.Context(), "prlimit", "--data=2000000000", build(t), "serve", "--port", "0"), t: t}
		node.Env = append(os.Environ(), "GOMEMLIMIT=", "MPREG_MEMORY_LIMIT_BYTES="+setting)
		node.Stderr = &node.log
		testkit.Must(t, node.Start())
		t.Cleanup(func() { _ = node.Wait() })
		node.awaitLog("node started")
		wantLimit := want.limit != ""
		if wantLimit {
			node.awaitLog(want.limit)
		}
		if got := strings.Contains(node.log.String(), "more than the system allows"); got != want.warning {
			t.Errorf("with the setting %s, the node has warned: %v, want %v", setting, got, want.warning)
		}
		if got := strings.Contains(node.log.String(), "set GOMEMLIMIT"); got != wantLimit {
			t.Errorf("with the setting %s, the node has set GOMEMLIMIT: %v, want %v", setting, got, wantLimit)
		}
	}
}
