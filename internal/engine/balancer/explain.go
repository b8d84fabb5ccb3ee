package balancer

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/mpreg/mpreg/internal/cluster"
	"github.com/mpreg/mpreg/internal/engine/job"
	"github.com/mpreg/mpreg/internal/plan"
	"github.com/mpreg/mpreg/internal/rpcerr"
	"github.com/mpreg/mpreg/internal/wire"
)

// Placement mirrors mpreg.Placement.
type Placement struct {
	Command  string   `json:"command"`
	Function string   `json:"function"`
	Locs     []string `json:"locs,omitempty"`
	After    []string `json:"after,omitempty"`
	Node     string   `json:"node,omitempty"`
	Why      string   `json:"why"`
	Others   []string `json:"others,omitempty"`
}

// Explain reports where each command of a request would run, and why.
func (p *Picker) Explain(r *wire.Request) ([]Placement, error) {
	planned, err := plan.New(r.Commands, plan.ModeOf(r), r.Return)
	if err != nil {
		return nil, rpcerr.From(err)
	}
	x := explainer{&job.Job{Env: p.env, Request: r, Plan: planned}, p}
	list := make([]Placement, 0, len(r.Commands))
	for i := range r.Commands {
		cmd, step := &r.Commands[i], &planned.Steps[i]
		at := Placement{Command: cmd.Name, Function: cmd.Function, Locs: cmd.Locs}
		for _, input := range step.Inputs {
			at.After = append(at.After, r.Commands[input].Name)
		}
		if cmd.FansOut() && step.List == nil {
			list, err = x.shards(list, at, i)
		} else {
			err = x.command(&at, i, cmd)
			if step.List != nil {
				at.Why = fmt.Sprintf("one call per element of %q; %s", r.Commands[step.List.From].Name, at.Why)
			}
			list = append(list, at)
		}
		if err != nil {
			return nil, rpcerr.From(err).At(cmd.Name, cmd.Function, "")
		}
	}
	return list, nil
}

// An explainer describes the routing of a request that does not run.
type explainer struct {
	*job.Job
	picker *Picker
}

// shards appends the placement of each shard of a fan-out, followed by that of the command.
func (x explainer) shards(list []Placement, at Placement, index int) ([]Placement, error) {
	cmd := &x.Request.Commands[index]
	set := matchShards(x.Job, cmd)
	if err := set.checkRequired(cmd); err != nil {
		at.Why = err.Message
		return append(list, at), nil //nolint:nilerr // like a command without a provider
	}
	if err := set.checkPatterns(cmd); err != nil {
		return nil, err
	}
	if len(list)+len(set.locs) > wire.MaxElements {
		return nil, plan.TooManyElements()
	}
	elements := plan.Elements{Command: cmd, Shards: set.locs}
	after := at.After
	at.Locs = nil
	at.After = nil
	for i := range set.locs {
		element := elements.At(i)
		shard := Placement{Command: element.Name, Function: cmd.Function, Locs: element.Locs, After: after}
		if err := x.command(&shard, index, element); err != nil {
			return nil, err
		}
		list = append(list, shard)
		at.After = append(at.After, element.Name)
	}
	at.Node = x.Node.Name()
	at.Why = "the coordinator collects the fan-out results" + set.describeLost()
	return append(list, at), nil
}

// command fills in where a command would run.
func (x explainer) command(to *Placement, index int, cmd *wire.Command) error {
	step := &x.Plan.Steps[index]
	offered, err := x.Cluster.Providers(false, cmd.Function, cmd.Locs...)
	if err != nil {
		return err
	}
	for _, p := range offered {
		to.Others = append(to.Others, p.Name)
	}
	if step.Key != nil {
		to.Why = "key affinity; the key comes from another command's result"
		return nil
	}
	var q Query
	q.Init(x.Job, index, cmd, new(job.Inputs))
	q.DryRun = true
	choice, err := x.picker.choose(&q, nil)
	if err != nil {
		to.Why = rpcerr.From(err).Message
		return nil
	}
	choice.Release(x.Node.Clock())
	to.Node = x.Node.Name()
	if choice.Target.Node != &x.Node.Local {
		to.Node = x.Cluster.NodeName(choice.Target.Node.ID)
	}
	if i := slices.Index(to.Others, to.Node); i >= 0 {
		to.Others = slices.Delete(to.Others, i, i+1)
	}
	to.Why = x.reason(&q, choice, cmd, len(offered))
	if len(step.Inputs) > 0 && len(to.Others) > 0 && q.node == "" && q.Key == 0 {
		to.Why += "; a node holding large inputs takes priority"
	}
	return nil
}

// reason says why a target was chosen among the given number of nodes.
func (x explainer) reason(q *Query, choice cluster.Choice, cmd *wire.Command, nodes int) string {
	switch {
	case q.node != "":
		return "the request is pinned to this node"
	case x.Offers.IsBuiltin(cmd.Function):
		return "built-in function, available on every node"
	case nodes == 1 && len(cmd.Locs) > 0:
		return "only provider with locs " + strings.Join(cmd.Locs, ", ")
	case nodes == 1:
		return "only provider"
	case q.Key != 0:
		return "key affinity for " + strconv.Quote(cmd.Options.Key)
	case choice.Preferred:
		return "has the preferred locs " + strings.Join(q.prefer, ", ")
	}
	return fmt.Sprintf("load balancing across %d providers", nodes)
}
