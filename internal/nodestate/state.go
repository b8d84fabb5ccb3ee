package nodestate

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math"
	"slices"
	"sync/atomic"
	"time"

	"github.com/mpreg/mpreg/internal/clientconn"
	"github.com/mpreg/mpreg/internal/config"
	"github.com/mpreg/mpreg/internal/logging"
	"github.com/mpreg/mpreg/internal/observe"
	"github.com/mpreg/mpreg/internal/quota"
	"github.com/mpreg/mpreg/internal/route"
	"github.com/mpreg/mpreg/internal/rpcerr"
	"github.com/mpreg/mpreg/internal/wire"
)

// Warn logs something that a stranger can cause as often as it likes. For each host it is
// a warning once an hour, and otherwise a debug line.
func (s *State) Warn(log *slog.Logger, addr, msg string, args ...any) {
	level := slog.LevelDebug
	if s.Logged.OnceOf(msg + " " + logging.HostOf(addr)) {
		level = slog.LevelWarn
	}
	log.Log(context.Background(), level, msg, args...)
}

// State has what all parts of a node need to know about the node: its id, its
// configuration, its logger and its state. Each part has a pointer to self, and none to
// the Server. Fields without a lock or atomic of their own are set before the state is
// stateConfigured, and do not change after that, unless their comment says so.
type State struct {
	ID      string
	Started time.Time
	Config  config.Config
	Options config.ServerOptions
	Log     *slog.Logger

	Phase  atomic.Uint32            // a serverState
	Base   context.Context          // the parent of the contexts of all requests; set before the node listens, ends when a drain gives up waiting
	URLs   atomic.Pointer[[]string] // the URLs at which the node is reached, the best first; nil before it listens
	Ready  chan struct{}            // closed when the node serves
	Drains chan struct{}            // closed when the node begins to drain
	Ended  chan struct{}            // closed when Serve ends
	Result error                    // what Serve returns; set before ended is closed

	// ClientOf returns the transport for nested calls of the function that was given ctx.
	ClientOf func(ctx context.Context) clientconn.Transport

	Local   route.Node       // this node, as routing sees it; its InFlight counts the commands that run here
	Logged  logging.Throttle // what was logged within the last hour
	Ignored observe.Overdue  // calls that run on after the end of their context

	Listings *quota.ListLimiter
	Sizes    quota.ResultSizes // of results for callers

	Observers observe.Observers
	Counts    observe.Counters
}

// phase is a stage in the life of a node. The stages follow each other in this
// order.
type phase uint32

const (
	stateNew phase = iota
	StateConfigured
	StateStarting // the node listens, but takes no links yet
	StateServing
	StateDraining
	StateStopped
)

// Reached reports whether the node is in this state or in a later one.
func (s *State) Reached(state phase) bool { return phase(s.Phase.Load()) >= state }

// Configured reports whether the node has its configuration. The default server gets it
// when it begins to serve.
func (s *State) Configured() bool { return s.Reached(StateConfigured) }

// Draining reports whether the node drains or has stopped: it takes no new requests.
func (s *State) Draining() bool { return s.Reached(StateDraining) }

// Name returns the name of the node. It is empty before the node is configured.
func (s *State) Name() string { return s.Config.Name }

// Advertised returns the URLs at which other nodes reach this one. The list is empty if
// they can't.
func (s *State) Advertised() []string {
	urls := s.URLs.Load()
	if s.Config.Unreachable || urls == nil {
		return []string{}
	}
	return slices.Clone(*urls)
}

// MaxValue returns the largest size, in bytes, that an argument may have after results
// were put into it.
func (s *State) MaxValue() int { return int(min(s.Config.MaxMessageBytes, math.MaxInt)) }

// Clock returns the time since the node was started, in nanoseconds. It is never 0.
func (s *State) Clock() int64 { return int64(time.Since(s.Started)) + 1 }

// ClockAt returns what clock returned at a time.
func (s *State) ClockAt(t time.Time) int64 { return int64(t.Sub(s.Started)) + 1 }

// AwaitOpen waits until the node takes requests from outside. A node that drains does not, but the
// functions that still run can make calls: awaitReady is for these.
func (s *State) AwaitOpen(ctx context.Context) error {
	if err := s.AwaitReady(ctx); err != nil {
		return err
	}
	if s.Draining() {
		return errors.New("mpreg: the node is draining")
	}
	return nil
}

// AwaitReady waits until the node serves. It returns an error if ctx ends first, or if
// Serve has ended.
func (s *State) AwaitReady(ctx context.Context) error {
	select {
	case <-s.Ended: // first, because ready is closed too when Serve has ended
	default:
		select {
		case <-s.Ready:
			return nil
		case <-s.Ended:
		case <-ctx.Done():
		}
	}
	if err := ctx.Err(); err != nil { // even if the node has ended at the same time
		return fmt.Errorf("mpreg: waiting for the node: %w", err)
	}
	if s.Result != nil {
		return fmt.Errorf("mpreg: the node has stopped: %w", s.Result)
	}
	return errors.New("mpreg: the node has stopped")
}

// CheckCluster refuses a request that is meant for another cluster.
func (s *State) CheckCluster(r *wire.Request) *rpcerr.Error {
	if r.ClusterID == "" || r.ClusterID == s.Config.ClusterID {
		return nil
	}
	return s.WrongCluster("request", r.ClusterID)
}

// WrongCluster returns the error of a request, a link or a worker that is meant for another
// cluster.
func (s *State) WrongCluster(what, cluster string) *rpcerr.Error {
	return rpcerr.New(rpcerr.WrongCluster, rpcerr.ExecutedNo, "the %s is for the cluster %q, and this node is of %q", what, cluster, s.Config.ClusterID)
}
