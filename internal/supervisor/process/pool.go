package process

import (
	"context"
	"log/slog"
	"sync"
	"time"

	"github.com/jpillora/backoff"
)

const (
	minBackoff = 100 * time.Millisecond // before a restart
	maxBackoff = 30 * time.Second       // a run longer than this resets the backoff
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

// Start runs a process and restarts it with exponential backoff until Stop. prepare is called
// before each run.
func (p *Pool) Start(prepare func() Run) {
	p.running.Go(func() {
		delays := backoff.Backoff{Min: minBackoff, Max: maxBackoff}
		for p.stopping.Err() == nil {
			started := time.Now()
			name, err := p.run(prepare())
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
