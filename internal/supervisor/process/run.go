package process

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os/exec"
	"runtime"
	"strings"
	"time"
)

// waitDelay is how long the children of an exited process may keep its output open.
const waitDelay = time.Second

// Run is one run of a process.
type Run struct {
	Cmd *exec.Cmd

	// Watch, if not nil, is called once the process has started, and must return by the time that
	// ctx is done, which is when the process exits. An error kills the process for that reason.
	Watch func(ctx context.Context, log *slog.Logger, pid int) error

	// Cleanup, if not nil, is called last, even if the process did not start.
	Cleanup func()
}

// errCleanExit describes an exit without a failure.
var errCleanExit = errors.New("exit status 0")

// run runs a process once. The error describes its exit and is never nil.
func (p *Pool) run(r Run) (name string, err error) {
	if r.Cleanup != nil {
		defer r.Cleanup()
	}
	cmd := r.Cmd
	if cmd == nil {
		return "", errors.New("command function returned nil")
	}
	name = nameOf(cmd)
	log := p.log.With("worker", name)
	out := newLineLogger(log)
	if cmd.Stdout == nil {
		cmd.Stdout = out
	}
	if cmd.Stderr == nil {
		cmd.Stderr = out
	}
	err = p.execute(r, log)
	last := out.close()
	switch {
	case err == nil || errors.Is(err, exec.ErrWaitDelay):
		return name, errCleanExit
	case last != "": // the last line of a traceback names the cause
		return name, fmt.Errorf("%w (last output: %q)", err, last)
	}
	return name, err
}

// execute starts a process, waits for it to exit, and kills what remains of its process group.
func (p *Pool) execute(r Run, log *slog.Logger) error {
	cmd := r.Cmd
	cmd.WaitDelay = cmp.Or(cmd.WaitDelay, waitDelay)
	isolate(cmd)
	stdin, err := cmd.StdinPipe()
	if err != nil {
		return fmt.Errorf("the command's Stdin must be unset: %w", err)
	}
	runtime.LockOSThread() // Pdeathsig fires when the starting thread exits
	defer runtime.UnlockOSThread()
	if err := cmd.Start(); err != nil {
		return err
	}
	pid := cmd.Process.Pid
	release, err := killGroupWithParent(pid)
	defer release()
	if err != nil {
		log.Debug("children of the worker process would outlive a killed node", "pid", pid, "err", err)
	}
	log.Info("worker process started", "pid", pid)
	defer context.AfterFunc(p.stopping, func() { _ = stdin.Close() })()
	defer context.AfterFunc(p.killed, func() {
		log.Warn("worker process did not exit in time; killing it", "pid", pid)
		kill(cmd)
	})()

	running, exited := context.WithCancel(context.Background())
	defer exited()
	watched := make(chan error, 1)
	go func() { watched <- r.watch(running, log) }()
	err = wait(cmd, func() {
		kill(cmd)
		exited()
	})
	return cmp.Or(<-watched, err)
}

// watch calls Watch, and kills the process if that fails.
func (r Run) watch(ctx context.Context, log *slog.Logger) error {
	if r.Watch == nil {
		return nil
	}
	err := r.Watch(ctx, log, r.Cmd.Process.Pid)
	if err != nil {
		kill(r.Cmd)
	}
	return err
}

// maxNameBytes limits the length of a process name.
const maxNameBytes = 120

// nameOf returns the truncated command line, which identifies a process in the log.
func nameOf(cmd *exec.Cmd) string {
	name := strings.Join(cmd.Args, " ")
	if len(name) > maxNameBytes {
		name = strings.ToValidUTF8(name[:maxNameBytes], "") + "…"
	}
	return name
}
