package main

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"runtime"
	"slices"
	"strings"
	"syscall"
)

// stopTimeout is how long a process has to exit before it is killed. It must
// exceed drainTimeout.
const stopTimeout = 2 * drainTimeout

// process is a child process that runs this program as a node.
type process struct {
	name, url string
	cmd       *exec.Cmd
	life      context.Context // canceled to stop the process
	stop      context.CancelFunc
	ended     chan struct{} // closed after the process has exited and wait has returned
	err       error         // why it exited; nil after a requested, clean shutdown
}

// startProcess starts a node and returns once it is ready. It fails if ctx is
// canceled first. The caller must call wait.
func startProcess(ctx context.Context, name string, peers, packages []string) (*process, error) {
	program, err := os.Executable()
	if err != nil {
		return nil, fmt.Errorf("start %s: %w", name, err)
	}
	p := &process{name: name, ended: make(chan struct{})}
	p.life, p.stop = context.WithCancel(context.WithoutCancel(ctx))
	defer context.AfterFunc(ctx, p.stop)()

	args := append([]string{"-node", name, "-peers", strings.Join(peers, ",")}, packages...)
	p.cmd = exec.CommandContext(p.life, program, args...) //nolint:gosec // runs this same executable
	p.cmd.Stderr = os.Stderr
	p.cmd.WaitDelay = stopTimeout
	stdin, inErr := p.cmd.StdinPipe() // stays open until the process exits; see nodeMain
	stdout, outErr := p.cmd.StdoutPipe()
	p.cmd.Cancel = func() error { return terminate(p.cmd.Process, stdin) }
	err = errors.Join(inErr, outErr, ctx.Err())
	if err == nil {
		err = p.cmd.Start()
	}
	if err != nil {
		p.stop()
		return nil, fmt.Errorf("start %s: %w", name, err)
	}
	line, err := bufio.NewReader(stdout).ReadString('\n')
	if err != nil {
		_ = stdin.Close() // the process may still be running
		p.wait()
		if ctx.Err() != nil {
			return nil, fmt.Errorf("start %s: %w", name, context.Cause(ctx))
		}
		return nil, p.err // the process has printed the cause to standard error
	}
	p.url = strings.TrimSpace(line)
	return p, nil
}

// terminate asks a process to drain and exit. Windows has no SIGTERM, so there
// it closes the process's standard input instead.
func terminate(p *os.Process, stdin io.Closer) error {
	if runtime.GOOS == "windows" {
		return stdin.Close()
	}
	return p.Signal(syscall.SIGTERM)
}

func (p *process) pid() int { return p.cmd.Process.Pid }

// wait waits for the process to exit and records the outcome in p.err.
func (p *process) wait() {
	err := p.cmd.Wait()
	told := p.life.Err()
	p.stop()
	switch {
	case told != nil && (err == nil || errors.Is(err, told)): // clean shutdown
	case err == nil:
		p.err = fmt.Errorf("%s (PID %d) exited unexpectedly", p.name, p.pid())
	default:
		p.err = fmt.Errorf("%s (PID %d) failed: %w", p.name, p.pid(), err)
	}
}

// fleet manages the node processes. None outlives this process: end stops them
// and waits, and if this process dies first, they see standard input close and
// exit.
type fleet struct {
	processes []*process
	cancel    context.CancelFunc
}

// newFleet returns a fleet and a context for starting and using its processes.
// The context is canceled when any process exits, because that node's packages
// can no longer be searched.
func newFleet(ctx context.Context) (context.Context, *fleet) {
	ctx, cancel := context.WithCancel(ctx)
	return ctx, &fleet{cancel: cancel}
}

// start adds a node that indexes the packages and uses the earlier nodes as
// peers. It returns once the node is ready.
func (f *fleet) start(ctx context.Context, packages []string) (*process, error) {
	p, err := startProcess(ctx, fmt.Sprintf("node-%d", len(f.processes)+1), f.urls(), packages)
	if err != nil {
		return nil, err
	}
	f.processes = append(f.processes, p)
	go func() {
		p.wait()
		f.cancel()
		close(p.ended)
	}()
	return p, nil
}

func (f *fleet) urls() []string {
	urls := make([]string, len(f.processes))
	for i, p := range f.processes {
		urls[i] = p.url
	}
	return urls
}

// end stops the processes and waits for them to drain. It goes in reverse order
// so that no node loses a configured peer. The error reports every process that
// did not shut down cleanly.
func (f *fleet) end() error {
	f.cancel()
	var errs []error
	for _, p := range slices.Backward(f.processes) {
		p.stop()
		<-p.ended
		errs = append(errs, p.err)
	}
	return errors.Join(errs...)
}
