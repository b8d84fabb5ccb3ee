package main

import (
	"cmp"
	"errors"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/mpreg/mpreg"
)

// overview is the cluster, or one function, and what it did since the look before.
type overview struct {
	Time      time.Time       `json:"time"`
	Cluster   string          `json:"cluster_id"`
	Function  string          `json:"function,omitempty"` // if only this one is shown
	Problems  []symptom       `json:"problems"`
	Nodes     []nodeLoad      `json:"nodes"`
	Functions []*functionLoad `json:"functions"`
	Recent    []recentError   `json:"recent_errors"`
	Withheld  string          `json:"recent_errors_missing,omitempty"` // why some or all are
	traffic

	parts []*functionLoad // of all functions; set by sort
}

// nodeLoad counts the calls that ran on a node.
type nodeLoad struct {
	ID       string  `json:"id"`
	Name     string  `json:"name"`
	State    string  `json:"state"`
	InFlight int     `json:"in_flight"`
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

	providers []string // names
	unknown   bool     // some node knows of no provider, past or present
	byShard   map[string]*functionLoad
}

// add adds one node's figures; see [traffic.add].
func (f *functionLoad) add(before, now *mpreg.Activity, span time.Duration) {
	f.traffic.add(*before, *now, span)
	f.unknown = f.unknown || now.Unknown
	replace := f.Lost == "" || now.LostMS < f.LostMS
	if now.LostNode == f.LostNode && (now.Lost == "disconnected") != (f.Lost == "disconnected") {
		replace = now.Lost == "disconnected" // only the worker's node knows
	}
	if now.Lost != "" && replace {
		f.Lost, f.LostNode, f.LostMS = now.Lost, now.LostNode, now.LostMS
	}
	earlier := byRegistration(before.Shards)
	for i := range now.Shards {
		a := &now.Shards[i]
		key := registrationKey(a.Name, a.Locs)
		if f.byShard[key] == nil {
			f.byShard[key] = newFunctionLoad(a.Name, a.Locs)
			f.Shards = append(f.Shards, f.byShard[key])
		}
		f.byShard[key].add(cmp.Or(earlier[key], new(mpreg.Activity)), a, span)
	}
}

func newFunctionLoad(name string, locs []string) *functionLoad {
	return &functionLoad{Name: name, Locs: append([]string{}, locs...), byShard: make(map[string]*functionLoad)}
}

// parts returns the shards of a registration, or itself if it has none.
func (f *functionLoad) parts() []*functionLoad {
	if len(f.Shards) > 0 {
		return f.Shards
	}
	return []*functionLoad{f}
}

func registrationKey(name string, locs []string) string {
	return name + "\x00" + strings.Join(locs, "\x00")
}

func byRegistration(list []mpreg.Activity) map[string]*mpreg.Activity {
	index := make(map[string]*mpreg.Activity, len(list))
	for i := range list {
		index[registrationKey(list[i].Name, list[i].Locs)] = &list[i]
	}
	return index
}

// totals adds up the readings of all nodes.
type totals struct {
	registrations map[string]*functionLoad
	onNode        map[string]map[string]*traffic // by function and node name
	offeredBy     map[string][]*member           // by registration
}

func (t *totals) registration(name string, locs []string) *functionLoad {
	key := registrationKey(name, locs)
	if t.registrations[key] == nil {
		t.registrations[key] = newFunctionLoad(name, locs)
	}
	return t.registrations[key]
}

// add adds the change between two readings of a node, and returns its row.
func (t *totals) add(m *member, before, now *reading) nodeLoad {
	node := nodeLoad{
		ID: m.ID, Name: m.Name, State: m.State, Links: now.status.Links, Memory: now.status.Memory,
		InFlight: max(now.status.InFlight-1, 0), // less the question
	}
	if e, ok := errors.AsType[*mpreg.Error](now.err); ok {
		node.Error = e.Message
	}
	var span time.Duration
	if !before.at.IsZero() && now.at.After(before.at) {
		span = now.at.Sub(before.at)
		node.CPU = max(now.status.CPUSeconds-before.status.CPUSeconds, 0) / span.Seconds()
	}
	earlier := byRegistration(before.activity)
	for i := range now.activity {
		a := &now.activity[i]
		was := cmp.Or(earlier[registrationKey(a.Name, a.Locs)], new(mpreg.Activity))
		if t.onNode[a.Name] == nil {
			t.onNode[a.Name] = make(map[string]*traffic)
		}
		t.onNode[a.Name][m.Name] = cmp.Or(t.onNode[a.Name][m.Name], new(traffic))
		t.onNode[a.Name][m.Name].add(*was, *a, span)
		t.registration(a.Name, a.Locs).add(was, a, span)
		node.add(*was, *a, span)
	}
	node.countRuns()
	return node
}

// finish returns the registrations that have a provider or something to show.
func (t *totals) finish(complete, all bool) []*functionLoad {
	list := []*functionLoad{}
	for _, key := range slices.Sorted(maps.Keys(t.registrations)) {
		f := t.registrations[key]
		for _, part := range append([]*functionLoad{f}, f.Shards...) {
			part.countCalls(complete)
			for _, m := range t.offeredBy[key] {
				if part == f || len(part.Locs) != 1 || slices.Contains(f.Locs, part.Locs[0]) || slices.Contains(m.Resources, part.Locs[0]) {
					part.Nodes, part.providers = part.Nodes+1, append(part.providers, m.Name)
				}
			}
		}
		lost := slices.ContainsFunc(f.parts(), func(part *functionLoad) bool { return part.Lost != "" })
		if all || lost || f.Nodes > 0 || f.Calls > 0 || f.Running > 0 {
			list = append(list, f)
		}
	}
	return list
}

// compare returns what has happened since the last readings, and keeps these for the next time.
func (s *survey) compare(members []member, readings []reading) *overview {
	o := &overview{Time: time.Now(), Function: s.function, Nodes: []nodeLoad{}}
	t := totals{make(map[string]*functionLoad), make(map[string]map[string]*traffic), make(map[string][]*member)}
	next := make(map[string]reading, len(members))
	complete := s.only == ""
	for i := range members {
		m, before, now := &members[i], s.last[members[i].ID], &readings[i]
		next[m.ID], o.Cluster = *now, cmp.Or(o.Cluster, now.status.Cluster)
		if now.at.IsZero() {
			next[m.ID] = before // so that the next answer has rates
		}
		complete = complete && (!m.offers() || now.detailed() && now.err == nil)
		provides := false
		for _, f := range m.Functions {
			if key := registrationKey(f.Name, f.Locs); m.offers() && s.shows(f.Name) {
				t.registration(f.Name, f.Locs)
				t.offeredBy[key], provides = append(t.offeredBy[key], m), true
			}
		}
		if node := t.add(m, &before, now); s.function == "" || provides || node.Calls > 0 || node.Running > 0 || node.urgency() > alive {
			o.Nodes = append(o.Nodes, node)
		}
	}
	s.last = next
	o.Functions = t.finish(complete, s.function != "")
	o.traffic = sumOf(o.Functions)
	o.Recent, o.Withheld = mergeErrors(readings)
	o.Problems = findProblems(o, t.onNode)
	return o
}

// sumOf returns the traffic of some registrations or shards together.
func sumOf(list []*functionLoad) (all traffic) {
	all.took.steps, all.tookEver.steps = 1, 1
	for _, f := range list {
		all.Calls, all.Failed, all.ran = all.Calls+f.Calls, all.Failed+f.Failed, all.ran+f.ran
		all.Unroutable, all.Rejected = all.Unroutable+f.Unroutable, all.Rejected+f.Rejected
		all.TimedOut, all.Partial = all.TimedOut+f.TimedOut, all.Partial+f.Partial
		all.Running, all.Oldest = all.Running+f.Running, max(all.Oldest, f.Oldest)
		for i, n := range f.took.counts {
			all.took.add(i, n)
		}
		for i, n := range f.tookEver.counts {
			all.tookEver.add(i, n)
		}
	}
	all.P50, all.P99 = milliseconds(all.took.quantile(0.5)), milliseconds(all.took.quantile(0.99))
	return all
}

// recentError is the latest of some errors with the same cause.
type recentError struct {
	Time     time.Time `json:"time"`
	Function string    `json:"function"`
	Locs     []string  `json:"locs"`
	Node     string    `json:"node"`
	Code     int       `json:"code"`
	Name     string    `json:"name"` // of the code
	Message  string    `json:"message"`
	Count    int64     `json:"count"`
	Caller   string    `json:"caller,omitempty"`
	TraceID  string    `json:"trace_id,omitempty"`

	byCallers, byProviders int64 // both may count the same failure
}

// mergeErrors returns the recent errors of all nodes, newest first, and why some are missing.
func mergeErrors(readings []reading) (list []recentError, missing string) {
	list = []recentError{}
	index := make(map[string]int)
	for i := range readings {
		if denied(readings[i].recentErr, "mpreg.requests") {
			missing = "they need permission to call mpreg.requests"
		} else if e, ok := errors.AsType[*mpreg.Error](readings[i].recentErr); ok {
			missing = cmp.Or(missing, e.Message)
		}
		for k := range readings[i].recent {
			r := &readings[i].recent[k]
			e := cmp.Or(r.Error, new(mpreg.ErrorRecord))
			key := registrationKey(e.Function, append([]string{e.Node, r.Code.String(), e.Message}, e.Locs...))
			if _, ok := index[key]; !ok {
				index[key], list = len(list), append(list, recentError{
					Function: e.Function, Locs: e.Locs, Node: e.Node, Code: int(r.Code), Name: r.Code.String(), Message: e.Message,
				})
			}
			merged := &list[index[key]]
			if e.Attempt {
				merged.byProviders += e.Count
			} else {
				merged.byCallers += e.Count
			}
			if merged.Count = max(merged.byCallers, merged.byProviders); e.Time.After(merged.Time) {
				merged.Time, merged.Caller, merged.TraceID = e.Time, r.Caller, r.TraceID
			}
		}
	}
	slices.SortStableFunc(list, func(a, b recentError) int { return b.Time.Compare(a.Time) })
	return list, missing
}
