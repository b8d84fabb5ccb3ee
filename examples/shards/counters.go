package main

import (
	"context"
	"errors"
	"hash/crc32"
	"log/slog"
	"strconv"
	"time"

	"github.com/mpreg/mpreg"
)

const (
	shardCount  = 64 // must be the same in all processes
	callTimeout = 15 * time.Second
	retryDelay  = 10 * time.Millisecond // while nodes disagree about an owner
)

// counters is one process's part of the service. A shard's number is its key,
// so it belongs to that key's owner. Its counts are in one place at a time: an
// owner takes them from whoever had them, before it uses the shard.
type counters struct {
	node   *mpreg.Server
	log    *slog.Logger
	shards [shardCount]shard
}

type shard struct {
	busy   chan struct{}  // holds a token while a call uses the shard
	counts map[string]int // nil unless this process holds the shard
}

func newCounters(node *mpreg.Server, log *slog.Logger) (*counters, error) {
	c := &counters{node: node, log: log}
	for i := range c.shards {
		c.shards[i].busy = make(chan struct{}, 1)
	}
	node.BeforeDrain(c.leave)
	return c, errors.Join(
		node.Register("add", c.add),
		node.Register("shard.add", mpreg.Func(c.addHere, mpreg.Sharded())),
		node.Register("shard.collect", c.collect),
		node.Register("shard.take", c.take))
}

// add adds n to a counter, and returns the new total. Any process can run it.
func (c *counters) add(ctx context.Context, name string, n int) (int, error) {
	client := mpreg.FromContext(ctx).With(mpreg.Key(shardOf(name)), mpreg.Timeout(callTimeout))
	return mpreg.Call[int](ctx, client, "shard.add", name, n)
}

func shardOf(name string) int { return int(crc32.ChecksumIEEE([]byte(name)) % shardCount) }

// addHere runs on the owner of the counter's shard, as of when the call arrived.
func (c *counters) addHere(ctx context.Context, name string, n int) (int, error) {
	id := shardOf(name)
	for c.owns(ctx, id) {
		total, ok := 0, false
		c.use(ctx, id, func(s *shard) {
			ok = s.counts != nil || c.takeOver(ctx, id)
			if ok {
				s.counts[name] += n
				total = s.counts[name]
			}
		})
		if ok {
			return total, nil
		}
		if err := pause(ctx); err != nil {
			return 0, err
		}
	}
	return c.add(ctx, name, n) // the shard has moved meanwhile
}

// owner returns the ID of the node that owns a shard, or "" if there is none.
func (c *counters) owner(ctx context.Context, id int) string {
	owners, _ := c.node.Owners(ctx, "shard.add", strconv.Itoa(id), 1)
	if len(owners) == 0 {
		return ""
	}
	return owners[0].ID
}

func (c *counters) owns(ctx context.Context, id int) bool { return c.owner(ctx, id) == c.node.ID() }

// use calls f while no other call uses the shard, unless ctx is done first.
func (c *counters) use(ctx context.Context, id int, f func(*shard)) {
	s := &c.shards[id]
	select {
	case s.busy <- struct{}{}:
		defer func() { <-s.busy }()
		f(s)
	case <-ctx.Done():
	}
}

func pause(ctx context.Context) error {
	select {
	case <-time.After(retryDelay):
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}
