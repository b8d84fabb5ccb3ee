package mpregtest

import (
	"context"
	"errors"
	"io"
	"log/slog"
	"sync"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/internal/hook"
	"github.com/mpreg/mpreg/internal/nodestate"
)

// process is one run of a node, from its start until it stops or is killed.
type process struct {
	server *mpreg.Server
	host   *host
	output *output

	serving context.Context // canceled to drain the server
	stop    context.CancelFunc
	life    context.Context // canceled to kill the process
	die     context.CancelFunc

	done chan struct{} // closed when Serve has returned
	err  error         // the result of Serve
}

// newProcess creates the server for the node at index and registers its functions. The server
// listens but is not yet serving.
func newProcess(c *Cluster, index int, name string) (*process, error) {
	p := &process{output: &output{to: c.t.Output()}, done: make(chan struct{})}
	// The node has no port, so it can serve whatever address or proxy a test pretends to come from.
	cfg := mpreg.Config{Name: name, Peers: c.peers(index), Insecure: true}
	for _, f := range c.options.configs {
		f(index, &cfg)
	}
	ignoreEnvironment, _ := hook.IgnoreEnvironment.(mpreg.ServerOption)
	opts := []mpreg.ServerOption{ignoreEnvironment, mpreg.WithLogger(p.output.logger())}
	for _, f := range c.options.servers {
		opts = append(opts, f(index)...)
	}
	p.host = c.network.join(name)
	opts = append(opts, mpreg.WithDialer(p.host.dial))
	var err error
	if p.server, err = mpreg.NewServer(cfg, append(opts, mpreg.WithListener(p.host.listen()))...); err != nil {
		if _, e := mpreg.NewServer(cfg, opts...); e == nil { // the only conflict is with the listener added here
			return nil, errMounted
		}
		return nil, err
	}
	for _, f := range c.options.setups {
		if err := f(index, p.server); err != nil {
			return nil, err
		}
	}
	p.serving, p.stop = context.WithCancel(context.Background())
	p.life, p.die = context.WithCancel(context.Background())
	return p, nil
}

var errMounted = errors.New("test nodes use their own listener: remove mpreg.WithMount from ServerOptions")

// serve runs the server. It is the process's goroutine.
func (p *process) serve() {
	p.err = p.server.Serve(nodestate.WithKill(p.serving, p.life))
	p.stop()
	p.die()
	p.output.close() // an abandoned function could otherwise log after the test
	close(p.done)
}

// kill aborts the server without waiting for it.
func (p *process) kill() {
	p.die()
	p.stop()
}

// output forwards log lines to the test until it is closed, because a finished test must not be
// written to.
type output struct {
	mu     sync.Mutex
	to     io.Writer
	closed bool
}

func (o *output) logger() *slog.Logger { return slog.New(slog.NewTextHandler(o, nil)) }

func (o *output) Write(line []byte) (int, error) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.closed {
		return len(line), nil
	}
	return o.to.Write(line)
}

func (o *output) close() {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.closed = true
}
