package main

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/cmd/mpreg/internal/screen"
)

type watchCommand struct {
	Interval timeout `short:"i" default:"1s" placeholder:"TIME" help:"Polling interval. Changes that are undone between two polls are missed. [default: ${default}]"`
	target
}

// Help shows what the flags don't.
func (*watchCommand) Help() string {
	return `Existing nodes and functions are printed first, with the event "here". After that, each line reports one that was added ("came"), updated ("changed") or removed ("gone"). A function is removed when its last provider is. If no node responds, the command keeps retrying. SIGINT stops it with exit status 0.

  mpreg watch
  mpreg watch -o json | jq 'select(.event == "gone")'`
}

// Run looks at the cluster until the context ends.
func (c *watchCommand) Run(ctx context.Context, std stdio) error {
	client, err := c.client()
	if err != nil {
		return err
	}
	defer client.Close()
	var members []member
	err = c.patiently(ctx, client, func(ctx context.Context) error {
		members, err = mpreg.Call[[]member](ctx, client, "mpreg.peers")
		return err
	})
	if err != nil {
		return c.failed(err, false)
	}
	if err := c.tell(std, "here", changes(nil, members)); err != nil {
		return err
	}
	ticks := time.NewTicker(max(1, time.Duration(c.Interval)))
	defer ticks.Stop()
	blind := false
	for tick(ctx, ticks.C) {
		limited, cancel := context.WithTimeout(ctx, c.limit())
		now, err := mpreg.Call[[]member](limited, client, "mpreg.peers")
		cancel()
		switch {
		case ctx.Err() != nil:
			return nil
		case err != nil:
			if !blind {
				c.warn(std.err, "no response, retrying: "+screen.Printable(err.Error()))
			}
			blind = true
			continue
		case blind:
			c.warn(std.err, "the cluster is responding again")
			blind = false
		}
		if err := c.tell(std, "", changes(members, now)); err != nil {
			return err
		}
		members = now
	}
	return nil
}

// tell prints a line for each change. event replaces those of the changes,
// unless it is empty.
func (c *watchCommand) tell(std stdio, event string, list []change) error {
	now := time.Now()
	for _, change := range list {
		change.Time = now
		if event != "" {
			change.Event = event
		}
		if err := c.print(std.out, &change, change.text()); err != nil {
			return err
		}
	}
	return nil
}

// change is what happened to a node or a function of the cluster.
type change struct {
	Time  time.Time `json:"time"`
	Event string    `json:"event"` // here, came, changed or gone
	Kind  string    `json:"kind"`  // node or function
	Name  string    `json:"name"`

	ID        string   `json:"id,omitempty"` // of a node, as are the next three
	State     string   `json:"state,omitempty"`
	URLs      []string `json:"urls,omitempty"`
	Resources []string `json:"resources,omitempty"`

	Locs      []string `json:"locs,omitempty"` // of a function, as are the next two
	Signature string   `json:"signature,omitempty"`
	Nodes     []string `json:"nodes,omitempty"`
}

func (c *change) text() string {
	name, facts := c.Name, []string{c.State, strings.Join(c.URLs, ","), strings.Join(c.Resources, ",")}
	if c.Kind == "function" {
		name, facts = offer{Name: c.Name, Locs: c.Locs}.String(), []string{c.Signature}
		if len(c.Nodes) > 0 {
			facts = append(facts, "at "+strings.Join(c.Nodes, ","))
		}
	}
	facts = slices.DeleteFunc(facts, func(fact string) bool { return fact == "" })
	line := fmt.Sprintf("%s  %-7s  %-8s  %s  %s", c.Time.Format(time.TimeOnly), c.Event, c.Kind, screen.Printable(name), screen.Printable(strings.Join(facts, "  ")))
	return strings.TrimRight(line, " ")
}

// changes lists what differs between two answers of mpreg.peers, nodes first.
func changes(before, after []member) []change {
	return append(compare(nodesIn(before), nodesIn(after)), compare(functionsIn(before), functionsIn(after))...)
}

// compare lists what came, changed or is gone. What is no longer listed is told
// as it was last, but without what it has no more.
func compare(before, after []change) []change {
	known := make(map[string]change, len(before))
	for _, old := range before {
		known[old.key()] = old
	}
	var list []change
	for _, now := range after {
		old, found := known[now.key()]
		delete(known, now.key())
		was := found && old.present()
		switch {
		case !was && now.present():
			now.Event = "came"
		case was && !now.present():
			now.Event = "gone"
		case was && now.text() != old.text():
			now.Event = "changed"
		default:
			continue
		}
		list = append(list, now)
	}
	for _, old := range before {
		if _, missing := known[old.key()]; missing && old.present() {
			old.Event, old.State, old.Nodes = "gone", "", nil
			list = append(list, old)
		}
	}
	return list
}

// key tells nodes apart, and functions with other locs or another signature.
func (c *change) key() string {
	return strings.Join(append([]string{c.ID, c.Name, c.Signature}, c.Locs...), "\x00")
}

// present reports whether calls may go to a node. Functions are only listed
// while they are there.
func (c *change) present() bool {
	return c.Kind == "function" || (&member{State: c.State}).offers()
}

func nodesIn(members []member) []change {
	list := make([]change, len(members))
	for i, m := range members {
		list[i] = change{Kind: "node", Name: m.Name, ID: m.ID, State: m.State, URLs: m.URLs, Resources: m.Resources}
	}
	return list
}

func functionsIn(members []member) []change {
	var list []change
	for _, o := range offerings(members) {
		slices.Sort(o.nodes) // the node that answers is the first in the list, and may be another one next time
		list = append(list, change{Kind: "function", Name: o.Name, Locs: o.Locs, Signature: o.Signature, Nodes: o.nodes})
	}
	return list
}
