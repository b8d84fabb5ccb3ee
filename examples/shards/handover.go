package main

import (
	"context"
	"errors"
	"fmt"

	"github.com/mpreg/mpreg"
)

var errNotYet = errors.New("the shard is still in use on another node")

// takeOver asks all other processes for a shard, which the caller is using. It
// reports whether none of them has it any more.
func (c *counters) takeOver(ctx context.Context, id int) (complete bool) {
	s := &c.shards[id]
	ctx = context.WithoutCancel(ctx) // the counts would be lost with a canceled call
	complete = true
	for reply, err := range mpreg.CallAll[map[string]int](ctx, c.node.Client(), "shard.take", id, c.node.ID()) {
		// The first node, or one whose last peer has crashed, is isolated and would wait forever.
		alone := reply.Node == "" && c.node.Status().Isolated
		complete = complete && (err == nil || alone)
		if reply.Value != nil && s.counts == nil {
			s.counts = make(map[string]int)
		}
		for name, n := range reply.Value { // after a partition, both sides have some
			s.counts[name] += n
		}
	}
	if complete && s.counts == nil { // it is new, or its process has crashed
		s.counts = make(map[string]int)
	}
	return complete
}

// take gives a shard to the node with the ID to, once this node agrees that it
// is not the owner. It never waits, because that node may be asked in turn.
func (c *counters) take(ctx context.Context, id int, to string) (map[string]int, error) {
	if to == c.node.ID() {
		return nil, nil
	}
	s := &c.shards[id]
	select {
	case s.busy <- struct{}{}:
		defer func() { <-s.busy }()
	default:
		return nil, errNotYet
	}
	if c.owns(ctx, id) {
		return nil, errNotYet
	}
	counts := s.counts
	s.counts = nil
	return counts, nil
}

// collect makes the owner of a shard take it over now, and not at its next use.
func (c *counters) collect(ctx context.Context, id int) error {
	err := errNotYet
	c.use(ctx, id, func(*shard) {
		if c.owns(ctx, id) && c.takeOver(ctx, id) {
			err = nil
		}
	})
	return err
}

// handOver returns once this process holds no shard that another one owns.
func (c *counters) handOver(ctx context.Context) error {
	for id := 0; id < shardCount; {
		held := true
		c.use(ctx, id, func(s *shard) { held = s.counts != nil })
		owner := c.owner(ctx, id)
		if held && owner == "" && ctx.Err() == nil {
			c.log.Warn("no node can take a shard, so its counts will be lost", "shard", id)
		}
		if !held || owner == "" || owner == c.node.ID() {
			id++
			continue
		}
		if _, err := c.node.Client().With(mpreg.OnNode(owner)).Call(ctx, "shard.collect", id); err != nil {
			if pause(ctx) != nil {
				return fmt.Errorf("handing over shard %d: %w", id, err)
			}
		}
	}
	return ctx.Err()
}

// followMembers moves shards as processes come and go, until ctx is done or the
// node stops.
func (c *counters) followMembers(ctx context.Context) {
	for range c.node.Watch(ctx) {
		_ = c.handOver(ctx) // fails only if ctx is done
	}
}

// leave gives up all shards while the node still serves.
func (c *counters) leave(ctx context.Context) error {
	if err := c.node.UnregisterAndWait(ctx, "shard.add"); err != nil {
		return err
	}
	return c.handOver(ctx)
}
