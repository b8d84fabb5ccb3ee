package main

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/mpreg/mpreg"
)

type drainCommand struct {
	target
	Name string `arg:"" name:"node" help:"Name or id of the node."`
}

// Help shows what the flags don't.
func (*drainCommand) Help() string {
	return `The node does what it does at SIGTERM: it takes no new requests, finishes those that it has, and stops. The command returns when the node takes no new requests. systemd or Kubernetes may then start the node again.

The node refuses unless its own access file has an entry for you with call = ["mpreg.peers", "mpreg.drain"]. A * does not grant mpreg.drain.

  mpreg drain trainer-2`
}

// Run finds the id of the node, and has the node drain.
func (c *drainCommand) Run(ctx context.Context, std stdio) error {
	if c.Node != "" && c.Node != c.Name {
		return usageError{errors.New("--node and the argument name different nodes")}
	}
	members, err := ask[[]member](ctx, &c.target, "mpreg.peers")
	if err != nil {
		return err
	}
	node, err := c.find(members)
	if err != nil {
		return err
	}
	c.Node = node.ID
	request := mpreg.NewRequest()
	request.Add("mpreg.drain", node.ID)
	if _, err := c.do(ctx, request, false); err != nil {
		return err
	}
	return c.print(std.out, map[string]string{"node": node.Name, "node_id": node.ID, "state": "draining"},
		printable(node.Name)+" drains: it takes no new requests, and stops when it has answered the others")
}

// find returns the one running node that the argument names.
func (c *drainCommand) find(members []member) (found member, err error) {
	var ids []string
	why := "the cluster has no node %q"
	for _, m := range members {
		switch {
		case m.ID != c.Name && m.Name != c.Name:
		case m.offers():
			found, ids = m, append(ids, m.ID)
		default:
			why = "the node %q drains already, or has stopped"
		}
	}
	switch len(ids) {
	case 0:
		c.Node = c.Name // the hint is then about nodes, and not about functions
		e := mpreg.Errorf(mpreg.NotFound, why, c.Name)
		e.Executed = mpreg.ExecutedNo
		return found, c.failed(e, false)
	case 1:
		return found, nil
	}
	return found, usageError{fmt.Errorf("%d nodes have the name %q, and none was drained: name one by its id: %s", len(ids), c.Name, strings.Join(ids, ", "))}
}
