package balancer

import (
	"time"

	"github.com/mpreg/mpreg/internal/registry"
	"github.com/mpreg/mpreg/internal/route"
	"github.com/mpreg/mpreg/internal/wire"
)

// A Chain chooses the targets of the commands that are to be sent to another node together with a leader.
type Chain struct {
	Leader     *Pick
	MayHaveRun bool

	holders []route.Holder // the leader's node; built on first use
}

// A Follower is the target of a command in a chain. The commands run one at a time, so it does not count as a call
// in flight, and needs no Done if the command never runs.
type Follower struct {
	Target *route.Target[*registry.Offer]
	picker *Picker
}

// Add returns the target of cmd on the leader's node, and reports whether routing accepts it. If this node provides
// the function too, the choice is left to [Picker.Pick]. A probe is sent alone.
func (c *Chain) Add(cmd *wire.Command) (Follower, bool) {
	p, first := c.Leader.picker, c.Leader.Target
	if local, _ := p.env.Offers.Match(cmd.Function, cmd.Locs); local != nil || c.Leader.probe {
		return Follower{}, false
	}
	if c.holders == nil {
		c.holders = []route.Holder{{Node: first.Node.ID}}
	}
	q := route.Query{
		Function: cmd.Function, Locs: cmd.Locs, Arguments: route.Arguments{List: cmd.Args, Keywords: len(cmd.Kwargs) > 0},
		MayHaveRun: c.MayHaveRun, Holders: c.holders, RequireHolder: true, BestRank: true,
	}
	choice, reason := p.env.Cluster.Routes.Choose(&q, nil)
	if reason != route.Found {
		return Follower{}, false
	}
	if target := choice.Target; target.Node != first.Node || choice.Probe || target.Idempotent != first.Idempotent {
		choice.Release(p.env.Node.Clock())
		return Follower{}, false
	}
	return Follower{choice.Target, p}, true
}

// Done updates the target's health with the command's outcome.
func (f Follower) Done(elapsed time.Duration, err error) {
	f.Target.Health.Record(f.picker.env.Node.Clock(), elapsed, classify(err), false)
}
