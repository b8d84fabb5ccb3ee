package main

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/mpreg/mpreg"
)

// survey asks all nodes what they have counted, again and again. Rates are the differences between two looks.
type survey struct {
	client *mpreg.Client
	limit  time.Duration // for the answers of a node
	only   string        // name or id of the one node to ask; empty for all
	last   map[string]reading
}

// reading is what a node has answered.
type reading struct {
	at       time.Time
	status   status
	activity []mpreg.Activity
	err      error
}

// overview is the cluster, and what it did since the look before.
type overview struct {
	Time      time.Time      `json:"time"`
	Cluster   string         `json:"cluster_id"`
	Nodes     []nodeLoad     `json:"nodes"`
	Functions []functionLoad `json:"functions"`
	traffic
}

type nodeLoad struct {
	ID       string `json:"id"`
	Name     string `json:"name"`
	State    string `json:"state"`
	InFlight int    `json:"in_flight"`
	Links    int    `json:"links"`
	Error    string `json:"error,omitempty"` // why figures are missing
	traffic
}

type functionLoad struct {
	Name  string   `json:"name"`
	Locs  []string `json:"locs"`
	Nodes int      `json:"nodes"` // that offer it
	traffic
}

// traffic sums up calls. A call counts at the node where it ran.
type traffic struct {
	Calls  float64 `json:"calls_per_second"`
	Failed float64 `json:"failed_per_second"`
	P50    float64 `json:"p50_ms"`
	P99    float64 `json:"p99_ms"`
	took   histogram
}

// add adds the calls between two counts of an offer.
func (t *traffic) add(before, now mpreg.Activity, span time.Duration) {
	for i, n := range before.Took {
		if i >= len(now.Took) || now.Took[i] < n || now.Failed < before.Failed { // it was offered anew, and counts from 0
			before = mpreg.Activity{}
			break
		}
	}
	t.took.steps = 1
	for i, n := range now.Took {
		t.took.add(i, n)
	}
	for i, n := range before.Took {
		t.took.add(i, -n)
	}
	t.Calls += float64(sum(now.Took)-sum(before.Took)) / span.Seconds()
	t.Failed += float64(now.Failed-before.Failed) / span.Seconds()
	t.P50, t.P99 = t.took.quantile(0.5).Seconds()*1e3, t.took.quantile(0.99).Seconds()*1e3
}

// askedAtOnce bounds the nodes that are asked at a time.
const askedAtOnce = 16

// look asks the cluster. A node that does not answer is no error: its row says so.
func (s *survey) look(ctx context.Context) (*overview, error) {
	members, err := mpreg.Call[[]member](ctx, s.client.With(mpreg.Timeout(s.limit)), "mpreg.peers")
	if err != nil {
		return nil, err
	}
	members = slices.DeleteFunc(members, func(m member) bool { return s.only != "" && m.ID != s.only && m.Name != s.only })
	readings := make([]reading, len(members))
	var asking sync.WaitGroup
	places := make(chan struct{}, askedAtOnce)
	for i, m := range members {
		if m.State != "alive" { // a suspect node would hold up the picture
			continue
		}
		places <- struct{}{}
		asking.Go(func() {
			readings[i] = s.read(ctx, m.ID)
			<-places
		})
		if i == 0 {
			asking.Wait() // the questions to the others pass this node, and would count as its requests
		}
	}
	asking.Wait()
	return s.compare(members, readings), ctx.Err()
}

func (s *survey) read(ctx context.Context, id string) (r reading) {
	node := s.client.With(mpreg.OnNode(id), mpreg.Timeout(s.limit))
	if r.status, r.err = mpreg.Call[status](ctx, node, "mpreg.status"); r.err != nil {
		return r
	}
	if r.activity, r.err = mpreg.Call[[]mpreg.Activity](ctx, node, "mpreg.activity"); r.err == nil {
		r.at = time.Now()
	}
	return r
}

// compare returns what has happened since the last readings, and keeps these for the next time.
func (s *survey) compare(members []member, readings []reading) *overview {
	o := &overview{Time: time.Now(), Nodes: []nodeLoad{}, Functions: []functionLoad{}}
	key := func(name string, locs []string) string { return name + "\x00" + strings.Join(locs, "\x00") }
	functions := make(map[string]*functionLoad)
	function := func(name string, locs []string) *functionLoad {
		k := key(name, locs)
		if functions[k] == nil {
			functions[k] = &functionLoad{Name: name, Locs: append([]string{}, locs...)}
		}
		return functions[k]
	}
	next := make(map[string]reading, len(members))
	for i, m := range members {
		before, now := s.last[m.ID], readings[i]
		next[m.ID], o.Cluster = now, cmp.Or(o.Cluster, now.status.Cluster)
		if now.at.IsZero() {
			next[m.ID] = before // so that the next answer has rates
		}
		node := nodeLoad{ID: m.ID, Name: m.Name, State: m.State, Links: now.status.Links, InFlight: max(now.status.InFlight-1, 0)} // less the question
		if e, ok := errors.AsType[*mpreg.Error](now.err); ok {
			node.Error = e.Message
		}
		if m.offers() {
			for _, f := range m.Functions {
				function(f.Name, f.Locs).Nodes++
			}
		}
		if !before.at.IsZero() && now.at.After(before.at) {
			earlier := make(map[string]mpreg.Activity, len(before.activity))
			for _, a := range before.activity {
				earlier[key(a.Name, a.Locs)] = a
			}
			for _, a := range now.activity {
				for _, t := range []*traffic{&o.traffic, &node.traffic, &function(a.Name, a.Locs).traffic} {
					t.add(earlier[key(a.Name, a.Locs)], a, now.at.Sub(before.at))
				}
			}
		}
		o.Nodes = append(o.Nodes, node)
	}
	s.last = next
	for _, k := range slices.Sorted(maps.Keys(functions)) {
		o.Functions = append(o.Functions, *functions[k])
	}
	return o
}
