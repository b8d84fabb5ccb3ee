package main

import (
	"bufio"
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"time"
)

// ulimitExtra MiB are added to a ulimit, so that about the workload's limit is available to the Go runtime, as in a cgroup.
const ulimitExtra = 102

// maxDuration ends a host that hangs.
const maxDuration = 2 * time.Minute

// measure runs a workload against a build of this program. The death of the host is a result, and not an error.
func measure(w *workload, build string) (_ *result, err error) {
	ctx, cancel := context.WithTimeout(context.Background(), maxDuration)
	defer cancel()
	cmd, cleanUp, err := limitedCommand(ctx, w, build)
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, cleanUp()) }()
	var log bytes.Buffer
	cmd.Stderr = &log
	input, inputErr := cmd.StdinPipe()
	output, outputErr := cmd.StdoutPipe()
	if err := errors.Join(inputErr, outputErr, cmd.Start()); err != nil {
		return nil, err
	}
	replies := make(chan string, hostReplies)
	go func() {
		defer cancel() // callers must not keep redialing a host that has died
		defer close(replies)
		for lines := bufio.NewReader(output); ; {
			line, err := lines.ReadString('\n')
			if err != nil {
				return
			}
			replies <- strings.TrimSpace(line)
		}
	}()

	r := new(result)
	if url, started := <-replies; started {
		c := connect(ctx, w, url)
		defer c.close()
		c.warmUp(ctx)
		_, _ = fmt.Fprintln(input) // fails only if the host has died
		<-replies
		r = c.run(ctx)
	}
	_ = input.Close()
	r.survived = json.Unmarshal([]byte(<-replies), &r.host) == nil
	_ = cmd.Wait() // the missing report has shown any failure
	r.warnings = bytes.Count(log.Bytes(), []byte("level=WARN"))
	if *verbose {
		fmt.Fprintf(os.Stderr, "%.1500s\nfirst error: %v\n", &log, r.firstError)
	}
	return r, nil
}

// limitedCommand returns the command that runs the host under its limit. Call cleanUp after the host has ended.
func limitedCommand(ctx context.Context, w *workload, build string) (_ *exec.Cmd, cleanUp func() error, _ error) {
	args := []string{build, hostCommand, w.line}
	attributes := &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	cleanUp = func() error { return nil }
	if *cgroups == "" { // small stacks, because those of threads count toward a ulimit
		args = append([]string{"prlimit", "--data=" + strconv.Itoa((w.limit+ulimitExtra)<<20), "--stack=1048576"}, args...)
	} else {
		group, err := newCgroup(w)
		if err != nil {
			return nil, nil, err
		}
		attributes.UseCgroupFD = true
		attributes.CgroupFD = int(group.Fd())
		cleanUp = func() error { return errors.Join(group.Close(), os.Remove(group.Name())) }
	}
	cmd := exec.CommandContext(ctx, args[0], args[1:]...) //nolint:gosec // the user names the builds to run
	cmd.SysProcAttr = attributes
	cmd.Env = append(os.Environ(), "GOTRACEBACK=none")
	if w.soft > 0 {
		cmd.Env = append(cmd.Env, "GOMEMLIMIT="+strconv.Itoa(w.bytes(w.soft)))
	}
	return cmd, cleanUp, nil
}

// newCgroup makes a group with the workload's limit, and opens its directory.
func newCgroup(w *workload) (*os.File, error) {
	dir := filepath.Join(*cgroups, w.name)
	if err := os.Mkdir(dir, 0o700); err != nil {
		return nil, err
	}
	if err := os.WriteFile(filepath.Join(dir, "memory.max"), []byte(strconv.Itoa(w.limit<<20)), 0o600); err != nil {
		return nil, err
	}
	return os.Open(dir)
}
