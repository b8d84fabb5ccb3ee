package overview

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"time"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/cmd/mpreg/internal/screen"
	"github.com/mpreg/mpreg/internal/diagnosis"
	"github.com/mpreg/mpreg/internal/diagnosis/survey"
)

// Overview is the cluster, or one function, and what it did since the previous sample.
type Overview struct {
	Time      time.Time                `json:"time"`
	Cluster   string                   `json:"cluster_id"`
	Function  string                   `json:"function,omitempty"` // if only this one is shown
	Problems  []Problem                `json:"problems"`
	Nodes     []nodeLoad               `json:"nodes"`
	Functions []*functionLoad          `json:"functions"`
	Recent    []*diagnosis.RecentError `json:"recent_errors"`
	Withheld  string                   `json:"recent_errors_missing,omitempty"` // why some or all are
	traffic

	parts []*functionLoad // of all functions; set by sort
}

// nodeLoad counts the calls that ran on a node.
type nodeLoad struct {
	ID       string  `json:"id"`
	Name     string  `json:"name"`
	State    string  `json:"state"`
	Version  string  `json:"version,omitempty"` // of its build
	InFlight int64   `json:"in_flight"`
	Links    int     `json:"links"`
	CPU      float64 `json:"cpu,omitempty"` // 1 is one core
	Memory   int64   `json:"memory_bytes,omitempty"`
	Error    string  `json:"error,omitempty"` // why figures are missing
	traffic
}

// functionLoad counts the calls of a registration or of one of its shards, as callers saw them.
type functionLoad struct {
	Name  string   `json:"name"`
	Locs  []string `json:"locs"`
	Nodes int      `json:"nodes"` // that offer it
	traffic

	Lost     string          `json:"lost,omitempty"` // what became of its last provider
	LostNode string          `json:"lost_node,omitempty"`
	LostMS   float64         `json:"lost_ms,omitempty"`
	Shards   []*functionLoad `json:"shards,omitempty"`

	Sum       diagnosis.Figures
	loss      diagnosis.Loss
	providers []*mpreg.Member
	byShard   loads
}

// loads holds registrations or shards by their [diagnosis.Key].
type loads map[string]*functionLoad

func (l loads) at(name string, locs []string) *functionLoad {
	key := diagnosis.Key(name, locs)
	if l[key] == nil {
		l[key] = &functionLoad{Name: name, Locs: append([]string{}, locs...), byShard: make(loads)}
	}
	return l[key]
}

// add adds what one node reports.
func (l loads) add(entries []diagnosis.Entry) {
	for i := range entries {
		e := &entries[i]
		f := l.at(e.Function, e.Locs)
		f.Sum.Add(&e.Figures)
		f.loss = f.loss.Merge(e.Loss)
		f.byShard.add(e.Shards)
	}
}

// finish sets the exported fields once all nodes have been added, and returns a sorted list.
func (l loads) finish(complete bool) []*functionLoad {
	list := []*functionLoad{}
	for _, key := range slices.Sorted(maps.Keys(l)) {
		f := l[key]
		if !complete {
			f.Sum.EstimateErrors()
		}
		for _, shard := range f.byShard {
			shard.providers = f.providersOf(shard)
		}
		f.Nodes = len(f.providers)
		f.traffic = callsOf(&f.Sum)
		f.Lost, f.LostNode, f.LostMS = f.loss.Cause, f.loss.Node, screen.Milliseconds(f.loss.Age)
		f.Shards = f.byShard.finish(complete)
		list = append(list, f)
	}
	return list
}

// providersOf returns the providers of a registration that serve one of its shards.
func (f *functionLoad) providersOf(shard *functionLoad) []*mpreg.Member {
	if len(shard.Locs) != 1 || slices.Contains(f.Locs, shard.Locs[0]) {
		return f.providers
	}
	return slices.DeleteFunc(slices.Clone(f.providers), func(m *mpreg.Member) bool { return !slices.Contains(m.Resources, shard.Locs[0]) })
}

// parts returns the shards of a registration, or itself if it has none.
func (f *functionLoad) parts() []*functionLoad {
	if len(f.Shards) > 0 {
		return f.Shards
	}
	return []*functionLoad{f}
}

// isIdle reports whether a registration has neither a provider nor anything to show.
func (f *functionLoad) isIdle() bool {
	lost := slices.ContainsFunc(f.parts(), func(part *functionLoad) bool { return part.Lost != "" })
	return !lost && f.Nodes == 0 && f.Calls == 0 && f.Running == 0
}

// Take samples the cluster. A node that does not respond is no error: its row says so.
func Take(ctx context.Context, s *survey.Survey) (*Overview, error) {
	sample, err := s.Sample(ctx)
	if err != nil {
		return nil, err
	}
	return overviewOf(sample, ProblemsOf(sample), s.Function), nil
}

// overviewOf lays out a sample, which is of one function unless that is empty.
func overviewOf(sample *diagnosis.Sample, problems []Problem, function string) *Overview {
	o := &Overview{Time: sample.Time, Function: function, Problems: problems, Nodes: []nodeLoad{}, Recent: sample.RecentErrors()}
	registrations := make(loads)
	for i := range sample.Nodes {
		if n := &sample.Nodes[i]; !sample.Replaced(n) {
			o.addNode(n, registrations)
		}
	}
	o.Functions = registrations.finish(sample.Complete())
	if function == "" {
		o.Functions = slices.DeleteFunc(o.Functions, (*functionLoad).isIdle)
	}
	var all diagnosis.Figures
	for _, f := range o.Functions {
		all.Add(&f.Sum)
	}
	o.traffic = callsOf(&all)
	return o
}

// IsEmpty reports whether o has no function, no error, and no node in trouble that may have some.
func (o *Overview) IsEmpty() bool {
	unhealthy := func(n nodeLoad) bool { return n.urgency() > alive }
	return len(o.Functions)+len(o.Recent) == 0 && !slices.ContainsFunc(o.Nodes, unhealthy)
}

// addNode adds a node's row, and adds its figures to the registrations.
func (o *Overview) addNode(n *diagnosis.Node, registrations loads) {
	o.Cluster = cmp.Or(o.Cluster, n.Status.Cluster)
	o.Withheld = cmp.Or(o.Withheld, n.ErrorsMissing)
	provides := n.Live() && len(n.Member.Functions) > 0
	if provides {
		for _, offered := range n.Member.Functions {
			f := registrations.at(offered.Name, offered.Locs)
			f.providers = append(f.providers, &n.Member)
		}
	}
	entries := n.Entries()
	registrations.add(entries)
	var all diagnosis.Figures
	for i := range entries {
		all.Add(&entries[i].Figures)
	}
	node := nodeLoad{
		ID: n.Member.ID, Name: n.Member.Name, State: string(n.Member.State), Version: n.Status.Version,
		InFlight: max(n.Status.InFlight-1, 0), // less the call that asked
		Links:    n.Status.Links, CPU: n.CPU, Memory: n.Status.MemoryBytes, Error: n.Failure, traffic: runsOf(&all),
	}
	if o.Function == "" || provides || node.Calls > 0 || node.Running > 0 || node.urgency() > alive {
		o.Nodes = append(o.Nodes, node)
	}
}
