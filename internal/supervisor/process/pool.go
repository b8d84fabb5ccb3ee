package process

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os/exec"
	"runtime"
	"strings"
	"sync"
	"time"

	"github.com/jpillora/backoff"
)

const (
	minBackoff = 100 * time.Millisecond // before a restart
	maxBackoff = 30 * time.Second       // a run longer than this resets the backoff

	// waitDelay is how long the children of an exited process may keep its output open.
	waitDelay = 5 * time.Second
)

// Pool is a set of processes that are restarted until the pool stops.
type Pool struct {
	log     *slog.Logger
	running sync.WaitGroup

	stopping, killed context.Context // no process starts once stopping is done
	stop, kill       context.CancelFunc
	killTimer        *time.Timer // fires after the grace period
}

// New returns an empty pool that logs its processes' output and exits to log.
func New(log *slog.Logger) *Pool {
	p := &Pool{log: log}
	p.stopping, p.stop = context.WithCancel(context.Background())
	p.killed, p.kill = context.WithCancel(context.Background())
	return p
}

// Start runs a process and restarts it with exponential backoff until Stop. prepare returns the
// command for each run, and a function to call after that run.
func (p *Pool) Start(prepare func() (cmd *exec.Cmd, cleanup func())) {
	p.running.Go(func() {
		delays := backoff.Backoff{Min: minBackoff, Max: maxBackoff}
		for p.stopping.Err() == nil {
			started := time.Now()
			name, err := p.run(prepare)
			if p.stopping.Err() != nil {
				return
			}
			if time.Since(started) > maxBackoff {
				delays.Reset()
			}
			wait := delays.Duration()
			p.log.Warn("worker process exited; restarting after backoff",
				"worker", name, "err", err, "for", time.Since(started), "pause", wait)
			select {
			case <-time.After(wait):
			case <-p.stopping.Done():
			}
		}
	})
}

// Stop asks all processes to exit by closing their standard input, and kills those still running
// after grace. [Pool.Wait] must follow.
func (p *Pool) Stop(grace time.Duration) {
	p.stop()
	p.killTimer = time.AfterFunc(grace, p.kill)
}

// Wait waits for all processes to exit. It kills them once ctx is done.
func (p *Pool) Wait(ctx context.Context) {
	defer p.killTimer.Stop()
	defer p.kill()
	defer context.AfterFunc(ctx, p.kill)()
	p.running.Wait()
}

// errCleanExit describes an exit without a failure.
var errCleanExit = errors.New("exit status 0")

// run runs a process once. The error describes its exit and is never nil.
func (p *Pool) run(prepare func() (*exec.Cmd, func())) (name string, err error) {
	cmd, cleanup := prepare()
	defer cleanup()
	if cmd == nil {
		return "", errors.New("command function returned nil")
	}
	name = nameOf(cmd)
	log := p.log.With("worker", name)
	out := &lineLogger{log: log}
	if cmd.Stdout == nil {
		cmd.Stdout = out
	}
	if cmd.Stderr == nil {
		cmd.Stderr = out
	}
	if cmd.WaitDelay == 0 {
		cmd.WaitDelay = waitDelay
	}
	isolate(cmd)
	stdin, err := cmd.StdinPipe()
	if err != nil {
		return name, fmt.Errorf("the command's Stdin must be unset: %w", err)
	}
	runtime.LockOSThread() // Pdeathsig fires when the starting thread exits
	defer runtime.UnlockOSThread()
	if err := cmd.Start(); err != nil {
		return name, err
	}
	log.Info("worker process started", "pid", cmd.Process.Pid)
	defer context.AfterFunc(p.stopping, func() { _ = stdin.Close() })()
	defer context.AfterFunc(p.killed, func() {
		log.Warn("worker process did not exit in time; killing it", "pid", cmd.Process.Pid)
		kill(cmd)
	})()
	err = cmd.Wait()
	out.flush()
	if err == nil {
		return name, errCleanExit
	}
	if out.last != "" { // the last line of a traceback names the cause
		err = fmt.Errorf("%w (last output: %q)", err, out.last)
	}
	return name, err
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
