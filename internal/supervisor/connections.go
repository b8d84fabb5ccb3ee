package supervisor

import (
	"context"
	"errors"
	"log/slog"
	"maps"
	"net"
	"slices"
	"sync"
	"time"

	"github.com/mpreg/mpreg/internal/worker"
)

// closeDelay is how long the connections of an exited process may stay open. Its last responses may
// still be unread, but a descendant that left its process group could hold a socket forever.
const closeDelay = time.Second

var errExited = errors.New("worker process exited")

// connections are those of one process. The zero value is ready to use, and is safe for concurrent use.
type connections struct {
	mu     sync.Mutex
	open   map[*connection]*worker.Worker // the worker is nil until it registers functions
	loaded bool                           // one has registered functions at least once
	served bool                           // one that has closed had finished a call
	exited bool
}

// connection is a connection that presented the token of a child.
type connection struct {
	socket net.Conn
	closed chan struct{} // closed when its session has ended

	// These belong to the goroutine of connections.watch.
	lastReceived time.Time
	silence      silence
}

// connect adds a connection. It reports false if the process has exited.
func (c *connections) connect(conn *connection) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.open == nil {
		c.open = make(map[*connection]*worker.Worker)
	}
	if _, known := c.open[conn]; !known && !c.exited {
		c.open[conn] = nil
	}
	return !c.exited
}

// register records that a connection has registered functions.
func (c *connections) register(conn *connection, w *worker.Worker) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.open[conn] = w
	c.loaded = true
}

func (c *connections) disconnect(conn *connection) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if w := c.open[conn]; w != nil && w.HasServed() {
		c.served = true
	}
	delete(c.open, conn)
}

// haveServed reports whether a connection that has closed had finished a call.
func (c *connections) haveServed() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.served
}

// registered returns the connections that have registered functions, and whether any ever has.
func (c *connections) registered() (workers map[*connection]*worker.Worker, loaded bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	workers = maps.Clone(c.open)
	maps.DeleteFunc(workers, func(_ *connection, w *worker.Worker) bool { return w == nil })
	return workers, c.loaded
}

// workers returns the workers of the connections that have registered functions.
func (c *connections) workers() []*worker.Worker {
	workers, _ := c.registered()
	return slices.Collect(maps.Values(workers))
}

// watch returns an error if the process hangs before ctx is done. A process that has never registered
// functions is loading, however long that takes.
func (c *connections) watch(ctx context.Context, log *slog.Logger, t timing, cpu cpuMeter) error {
	if !t.enabled() {
		return nil
	}
	ticker := time.NewTicker(t.period())
	defer ticker.Stop()
	var disconnected silence
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-ticker.C:
		}
		meter := sync.OnceValues(cpu)
		workers, loaded := c.registered()
		if len(workers) > 0 || !loaded {
			disconnected = silence{}
		} else if err := disconnected.extendDisconnected(t, meter); err != nil {
			return err
		}
		for conn, w := range workers {
			if err := conn.check(w, log, t, meter); err != nil {
				w.Abort(err)
				return err
			}
		}
	}
}

// check returns an error if the worker is hung. One that may only be busy keeps its calls, but gets new
// ones only if no other worker can take them.
func (conn *connection) check(w *worker.Worker, log *slog.Logger, t timing, meter cpuMeter) error {
	before := conn.silence
	if last := w.LastReceived(); !last.Equal(conn.lastReceived) {
		conn.lastReceived, conn.silence = last, silence{}
	} else if err := conn.silence.extend(t, meter, w.PendingCalls); err != nil {
		return err
	}
	switch now := conn.silence; {
	case now.overdue && !before.overdue:
		w.SetUnresponsive(true)
		log.Warn("worker process is not responding; preferring other workers", "for", now.length, "calls", len(now.calls))
	case before.overdue && !now.overdue:
		w.SetUnresponsive(false)
		log.Info("worker process is responding again", "for", before.length)
	}
	return nil
}

// close ends the connections of a process that has exited.
func (c *connections) close() {
	c.mu.Lock()
	c.exited = true
	open := maps.Clone(c.open)
	c.mu.Unlock()
	for _, w := range open {
		if w != nil {
			w.SetUnresponsive(true)
		}
	}
	ctx, cancel := context.WithTimeout(context.Background(), closeDelay)
	defer cancel()
	for conn, w := range open {
		select {
		case <-conn.closed:
		case <-ctx.Done():
			if w != nil {
				w.Abort(errExited)
			}
			_ = conn.socket.Close()
		}
	}
}
