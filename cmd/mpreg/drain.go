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
	Name string `arg:"" name:"node" help:"Node name or ID."`
}

// Help shows what the flags don't.
func (*drainCommand) Help() string {
	return `As on SIGTERM, the node stops accepting requests, finishes those in flight and exits. The command returns as soon as the node stops accepting requests, which is after its lame-duck period if it has one. A supervisor such as systemd or Kubernetes may restart the node.

The node's own access file must grant you call = ["mpreg.peers", "mpreg.drain"]. The wildcard * does not include mpreg.drain.

  mpreg drain trainer-2`
}

// Run finds the id of the node, and has the node drain.
func (c *drainCommand) Run(ctx context.Context, std stdio) error {
	if c.Node != "" && c.Node != c.Name {
		return usageError{errors.New("--node and the <node> argument specify different nodes")}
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
		return explainDrainTimeout(err)
	}
	return c.print(std.out, map[string]string{"node": node.Name, "node_id": node.ID, "state": "draining"},
		printable(node.Name)+" is draining: it rejects new requests and will exit when those in flight finish")
}

// explainDrainTimeout adds to the message of a timeout that it does not stop the shutdown.
func explainDrainTimeout(err error) error {
	if e, ok := errors.AsType[*mpreg.Error](err); ok && e.Code == mpreg.DeadlineExceeded && e.Executed != mpreg.ExecutedNo {
		e.Message += "; if the node received the command, its shutdown continues"
	}
	return err
}

// find returns the one running node that the argument names.
func (c *drainCommand) find(members []member) (found member, err error) {
	var ids []string
	why := "no node %q in the cluster"
	for _, m := range members {
		switch {
		case m.ID != c.Name && m.Name != c.Name:
		case m.offers():
			found, ids = m, append(ids, m.ID)
		default:
			why = "node %q is already draining or has stopped"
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
	return found, usageError{fmt.Errorf("%d nodes are named %q, so none was drained; specify one by ID: %s", len(ids), c.Name, strings.Join(ids, ", "))}
}
