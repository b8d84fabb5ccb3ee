package process

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os/exec"
	"runtime"
	"sync"
	"time"
)

// waitDelay is how long the children of an exited process may keep its output open.
const waitDelay = time.Second

// Process is a child process. It is safe for concurrent use.
type Process struct {
	cmd     *exec.Cmd
	stdin   io.Closer
	exited  chan struct{} // closed before the rest of its output is read
	outcome chan error    // buffered for the result of Wait

	mu        sync.Mutex
	killedFor error // the reason of the first Kill
}

// Start starts cmd, and logs the output for which it has no writer. Unless it fails, the caller must call Wait.
func Start(cmd *exec.Cmd, log *slog.Logger) (*Process, error) {
	cmd.WaitDelay = cmp.Or(cmd.WaitDelay, waitDelay)
	isolate(cmd)
	stdin, err := cmd.StdinPipe()
	if err != nil {
		return nil, fmt.Errorf("the command's Stdin must be unset: %w", err)
	}
	p := &Process{cmd: cmd, stdin: stdin, exited: make(chan struct{}), outcome: make(chan error, 1)}
	started := make(chan error)
	go p.run(log, started)
	err = <-started
	if err != nil {
		return nil, err
	}
	return p, nil
}

// run starts the process, waits for it to exit, and kills what remains of its process group.
func (p *Process) run(log *slog.Logger, started chan<- error) {
	runtime.LockOSThread() // Pdeathsig fires when the starting thread exits
	defer runtime.UnlockOSThread()
	out := newLineLogger()
	if p.cmd.Stdout == nil {
		p.cmd.Stdout = out
	}
	if p.cmd.Stderr == nil {
		p.cmd.Stderr = out
	}
	oom := watchOOMKills()
	if err := p.cmd.Start(); err != nil {
		started <- err
		return
	}
	log = log.With("pid", p.PID())
	release, err := killGroupWithParent(p.PID())
	if err != nil {
		log.Debug("children of the worker process would outlive a killed node", "err", err)
	}
	log.Info("worker process started")
	out.start(log)
	started <- nil

	var end ending
	end.err = wait(p.cmd, func() {
		p.mu.Lock()
		defer p.mu.Unlock()
		end.at = time.Now()
		end.killedFor = p.killedFor
		kill(p.cmd)
		close(p.exited)
	})
	release()
	end.output = out.close()
	end.signal, end.shellSignal = signalOf(p.cmd.ProcessState)
	end.oomKill = oom()
	p.outcome <- end.explain()
}

// PID returns the ID of the process.
func (p *Process) PID() int { return p.cmd.Process.Pid }

// Exited returns a channel that is closed when the process has exited.
func (p *Process) Exited() <-chan struct{} { return p.exited }

// Wait waits until the process has exited and its output is logged. It returns nil for exit status 0,
// and otherwise the reason for the end. It must be called only once.
func (p *Process) Wait() error { return <-p.outcome }

// Kill kills the process and its group, unless it has exited. Wait then reports reason.
func (p *Process) Kill(reason error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	select {
	case <-p.exited: // its ID may belong to another process by now
	default:
		p.killedFor = cmp.Or(p.killedFor, reason)
		kill(p.cmd)
	}
}

// ErrIgnoredStop is the reason for which Stop kills a process.
var ErrIgnoredStop = errors.New("it did not exit in time after its standard input was closed")

// Stop asks the process to exit by closing its standard input, and waits for that. It kills the
// process once ctx is done.
func (p *Process) Stop(ctx context.Context) {
	_ = p.stdin.Close()
	select {
	case <-p.exited:
	case <-ctx.Done():
		p.Kill(ErrIgnoredStop)
	}
}
