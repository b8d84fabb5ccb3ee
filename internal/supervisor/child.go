package supervisor

import (
	"context"
	"errors"
	"log/slog"
	"os/exec"
	"slices"
	"sync"
	"time"

	"github.com/mpreg/mpreg/internal/config"
	"github.com/mpreg/mpreg/internal/session"
	"github.com/mpreg/mpreg/internal/supervisor/process"
	"github.com/mpreg/mpreg/internal/worker"
)

const (
	// gracePeriod is how long a process may take to exit after its standard input was closed.
	gracePeriod = 5 * time.Second

	// promptExit is how long a process that is stopping has to free its memory before its successor starts.
	promptExit = 500 * time.Millisecond

	// pollPeriod is how often a replacement checks its progress. Notifications would cost every call.
	pollPeriod = 25 * time.Millisecond
)

var errNeverRegistered = errors.New("it had not registered any function")

// A role says which calls a child gets.
type role int

const (
	active  role = iota
	standby      // it is to replace another, and gets only the calls for which no active one has a free slot
	retired      // it gets no new calls, and is stopped after its last one
)

// child is one run of a worker process. It is safe for concurrent use.
type child struct {
	env         *environment
	spec        *processSpec
	succession  *worker.Succession
	connections connections
	started     time.Time
	name        string // for the log
	publicName  string // for callers
	pid         int    // 0 if the process could not start

	launched chan struct{} // closed when the names and pid are set
	retiring chan struct{} // closed when the role becomes retired
	done     chan struct{} // closed when the process has ended, and its connections too
	exit     exit          // set before done is closed

	mu           sync.Mutex // held while the workers are made to match the role
	role         role
	registration registration
}

// startChild starts a process. If that fails, the child is done at once.
func startChild(env *environment, spec *processSpec, succession *worker.Succession, as role) *child {
	c := &child{
		env: env, spec: spec, succession: succession, started: time.Now(), role: as,
		launched: make(chan struct{}), retiring: make(chan struct{}), done: make(chan struct{}),
	}
	defer close(c.launched)
	token := env.listener.issue(c)
	p, err := c.start(spec.command(), token)
	if err != nil {
		c.finish(token, err)
		return c
	}
	c.pid = p.PID()
	env.running.Go(func() { c.finish(token, c.run(p)) })
	return c
}

func (c *child) start(cmd *exec.Cmd, token string) (*process.Process, error) {
	if cmd == nil {
		return nil, errors.New("command function returned nil")
	}
	node := c.env.node
	c.name = process.Name(cmd)
	c.publicName = process.PublicName(cmd)
	cmd.Env = config.WorkerEnv(cmd.Env, c.env.listener.url, token, node.Config.ClusterID)
	return process.Start(cmd, node.Log.With("worker", c.name))
}

// process describes c to the session of one of its connections, which may have opened before startChild has returned.
func (c *child) process() session.Process {
	<-c.launched
	return session.Process{Locs: c.spec.locs, LogAttrs: []any{"worker", c.name, "pid", c.pid}}
}

// run returns the result of [process.Process.Wait]. It ends the process if that hangs or is no longer needed.
func (c *child) run(p *process.Process) error {
	running, exited := context.WithCancel(context.Background())
	var watchers sync.WaitGroup
	watchers.Go(func() {
		cfg := &c.env.node.Config
		cpu := func() (time.Duration, bool) { return process.CPUTime(c.pid) }
		log := c.env.node.Log.With("worker", c.name, "pid", c.pid)
		if err := c.connections.watch(running, log, timing{cfg.PingInterval, cfg.PingTimeout}, cpu); err != nil {
			p.Kill(err)
		}
	})
	select {
	case <-p.Exited():
	case <-c.env.stopping.Done():
	case <-c.retiring:
		c.drain(p)
	}
	grace, cancel := context.WithTimeout(c.env.killed, gracePeriod)
	defer cancel()
	p.Stop(grace)
	exited()
	watchers.Wait()
	return p.Wait()
}

// drain waits until no caller waits for a retired process. Closing its standard input is no substitute,
// because a worker may then exit at once.
func (c *child) drain(p *process.Process) {
	if _, loaded := c.connections.registered(); !loaded {
		p.Kill(errNeverRegistered)
		return
	}
	ticker := time.NewTicker(pollPeriod)
	defer ticker.Stop()
	for slices.ContainsFunc(c.connections.workers(), (*worker.Worker).Awaited) {
		select {
		case <-ticker.C:
		case <-p.Exited():
			return
		case <-c.env.stopping.Done():
			return
		}
	}
}

// finish records the end of the process.
func (c *child) finish(token string, err error) {
	c.exit = exit{at: time.Now(), err: err}
	c.env.listener.revoke(token)
	c.connections.close()
	close(c.done)
}

// register records that a connection has registered functions.
func (c *child) register(conn *connection, w *worker.Worker) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.connections.register(conn, w)
	if c.role == retired {
		c.succession.Withdraw(w)
		return
	}
	w.SetUnresponsive(c.role == standby)
	c.succession.Add(w)
	c.registration.record(len(c.offers()))
	if c.spec.registered != nil {
		c.spec.registered()
	}
}

// offers returns the names of the functions that the process provides, by an ID that includes their locs.
func (c *child) offers() map[string]string { return c.succession.Offers(c.connections.workers()) }

// registered returns the history of the process's registrations.
func (c *child) registered() registration {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.registration
}

// succeed makes a standby active, with the keys of old.
func (c *child) succeed(old *child) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.role = active
	c.succession.HandOver(old.connections.workers(), c.connections.workers())
}

// retire gives the process no more calls, and ends it after the running ones. It must be called only once.
func (c *child) retire() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.role = retired
	for _, w := range c.connections.workers() {
		c.succession.Withdraw(w)
	}
	close(c.retiring)
}

// lingers reports whether the process has said that it is stopping, and has not exited promptly.
func (c *child) lingers() bool {
	workers := c.connections.workers()
	return len(workers) > 0 && !slices.ContainsFunc(workers, func(w *worker.Worker) bool {
		left := w.LeftAt()
		return left == nil || time.Since(*left) < promptExit
	})
}

// hasEnded reports whether c is done.
func (c *child) hasEnded() bool {
	select {
	case <-c.done:
		return true
	default:
		return false
	}
}

// stuckFunction returns a function whose slots are all held by calls that were canceled at least age ago, or "".
func (c *child) stuckFunction(age time.Duration) string {
	for _, w := range c.connections.workers() {
		if name := w.StuckFunction(age); name != "" {
			return name
		}
	}
	return ""
}

// log reports why a child that is done has ended.
func (c *child) log(level slog.Level, message string, attrs ...any) {
	all := []any{"worker", c.name}
	if c.pid != 0 {
		all = append(all, "pid", c.pid)
	}
	all = append(all, "err", c.exit.reason(), "for", c.exit.at.Sub(c.started))
	c.env.node.Log.Log(context.Background(), level, message, append(all, attrs...)...)
}

// exit is the end of a process.
type exit struct {
	at  time.Time
	err error // nil for exit status 0
}

var errCleanExit = errors.New("exit status 0")

// reason is never nil.
func (e exit) reason() error {
	if e.err == nil {
		return errCleanExit
	}
	return e.err
}

// level is that of the log record for an exit that the node has asked for.
func (e exit) level() slog.Level {
	if e.err == nil {
		return slog.LevelInfo
	}
	return slog.LevelWarn
}
