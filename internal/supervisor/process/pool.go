// Package process keeps processes running, and ends them with this one.
//
// The standard input of a process is a pipe of which this program holds the other end, and nothing is
// ever written to it. It ends when the process should end. It also ends if this program is killed,
// whatever the system, and for the children of the process too. So a process that reads its standard
// input never outlives this program. On Linux no other process does either.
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
	minPause = 100 * time.Millisecond // before a process is started again
	maxPause = 30 * time.Second       // a process that has run for longer than this counts as well again

	// pipeTime is how long the children of a process that has ended may keep its output open.
	pipeTime = 5 * time.Second
)

// Pool is processes that run together, and end together.
type Pool struct {
	log     *slog.Logger
	running sync.WaitGroup

	leaving, killed context.Context // no process is started after leaving has ended
	leave, kill     context.CancelFunc
	late            *time.Timer // kills those that have not left
}

// New returns a crew without processes.
func New(log *slog.Logger) *Pool {
	c := &Pool{log: log}
	c.leaving, c.leave = context.WithCancel(context.Background())
	c.killed, c.kill = context.WithCancel(context.Background())
	return c
}

// Start has a process run until the crew ends: whenever it has ended, it is started again. prepare
// returns the command of each start, and what to call when the process has ended.
func (c *Pool) Start(prepare func() (cmd *exec.Cmd, ended func())) {
	c.running.Go(func() {
		pause := backoff.Backoff{Min: minPause, Max: maxPause}
		for c.leaving.Err() == nil {
			begun := time.Now()
			name, err := c.run(prepare)
			if c.leaving.Err() != nil {
				return
			}
			if time.Since(begun) > maxPause {
				pause.Reset()
			}
			wait := pause.Duration()
			c.log.Warn("worker process ended: it is started again after a pause", "worker", name, "err", err, "for", time.Since(begun), "pause", wait)
			select {
			case <-time.After(wait):
			case <-c.leaving.Done():
			}
		}
	})
}

// Stop asks all processes to end, by the end of their standard input. Those that run on for longer than
// within are killed. [Pool.Wait] has to be called after it.
func (c *Pool) Stop(within time.Duration) {
	c.leave()
	c.late = time.AfterFunc(within, c.kill)
}

// Wait waits until all processes have ended. When ctx ends, it kills those that still run.
func (c *Pool) Wait(ctx context.Context) {
	defer c.late.Stop()
	defer c.kill()
	defer context.AfterFunc(ctx, c.kill)()
	c.running.Wait()
}

// errEnded is why a process ended that says nothing of a failure.
var errEnded = errors.New("exit status 0")

// run runs a process once. The error says how it ended.
func (c *Pool) run(prepare func() (*exec.Cmd, func())) (name string, err error) {
	cmd, ended := prepare()
	defer ended()
	if cmd == nil {
		return "", errors.New("there is no command")
	}
	name = nameOf(cmd)
	log := c.log.With("worker", name)
	out := &lines{log: log}
	if cmd.Stdout == nil {
		cmd.Stdout = out
	}
	if cmd.Stderr == nil {
		cmd.Stderr = out
	}
	if cmd.WaitDelay == 0 {
		cmd.WaitDelay = pipeTime
	}
	alone(cmd)
	lifeline, err := cmd.StdinPipe()
	if err != nil {
		return name, fmt.Errorf("its standard input has to be free: %w", err)
	}
	runtime.LockOSThread() // Linux ends the process with the thread that has started it
	defer runtime.UnlockOSThread()
	if err := cmd.Start(); err != nil {
		return name, err
	}
	log.Info("worker process started", "pid", cmd.Process.Pid)
	defer context.AfterFunc(c.leaving, func() { _ = lifeline.Close() })()
	defer context.AfterFunc(c.killed, func() {
		log.Warn("worker process is killed: it did not end in time", "pid", cmd.Process.Pid)
		kill(cmd)
	})()
	err = cmd.Wait()
	out.flush()
	if err == nil {
		return name, errEnded
	}
	if out.last != "" { // the last line of a stack says what was wrong
		err = fmt.Errorf("%w, after %q", err, out.last)
	}
	return name, err
}

// maxName bounds the length of a name.
const maxName = 120

// nameOf returns the command line of a process, which names it in the log.
func nameOf(cmd *exec.Cmd) string {
	name := strings.Join(cmd.Args, " ")
	if len(name) > maxName {
		name = strings.ToValidUTF8(name[:maxName], "") + "…"
	}
	return name
}
