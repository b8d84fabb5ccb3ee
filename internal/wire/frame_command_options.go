package wire

import (
	"maps"
	"math"
	"slices"

	"github.com/mpreg/mpreg/codec"
	"github.com/mpreg/mpreg/internal/rpcerr"
)

// hasCommandOptions reports whether any command of r has options.
func (r *Request) hasCommandOptions() bool {
	for i := range r.Commands {
		if r.Commands[i].hasTLVs() {
			return true
		}
	}
	return false
}

func (c *Command) hasTLVs() bool {
	return c.Options != nil || c.Method != "" || c.Trusted || c.Outdated
}

// commandOptions codes the options of cmd as TLVs. Their tags are even, because ignoring an option would be incorrect. The
// exceptions are "defaults" and "not_null", which concern only some values of a request that a node can otherwise run.
func (c *coder) commandOptions(cmd *Command, inRequest bool) {
	var o CommandOptions
	if cmd.Options != nil {
		o = *cmd.Options
	}
	for c.beginTLVs(); c.nextPass(); {
		if c.tlv(2, "prefer", len(o.Prefer) > 0) {
			c.names(&o.Prefer)
		}
		if c.tlv(6, "at_each", len(o.FanOut) > 0) {
			c.names(&o.FanOut)
		}
		if c.tlv(10, "for_each", len(o.ForEach) > 0) {
			c.names(&o.ForEach)
			c.require(len(o.ForEach) > 0, "is empty") // the function would silently get the whole list
		}
		if c.tlv(4, "key", o.Key != "") {
			c.text(&o.Key)
		}
		if c.tlv(12, "require_shards", o.RequireShards > 0) {
			shards := uint64(math.MaxInt) // a writer leaves the limit to its peer
			set(c, &shards, MaxElements)
			number(c, &o.RequireShards, shards)
			c.require(o.RequireShards > 0, "is 0, must be at least 1")
		}
		if c.tlv(8, "optional", o.Optional != nil) {
			c.millis(&part(c, &o.Optional).AfterMS)
			if c.reading() {
				o.Optional.Fallback = c.r.value(c.field)
			} else if err := c.w.value(o.Optional.Fallback); err != nil {
				c.fail(cmd.notExecuted(errorf(rpcerr.InvalidArgument, "cannot encode fallback: %v", err)))
			}
		}
		if c.tlv(14, "after", len(o.After) > 0) {
			c.names(&o.After)
		}
		if c.tlv(16, "item_paths", len(o.ItemPaths) > 0) {
			c.itemPaths(&o.ItemPaths)
		}
		if c.tlv(17, "defaults", len(o.Defaults) > 0) {
			c.defaults(&o.Defaults)
		}
		if c.tlv(19, "not_null", len(o.NotNull) > 0) {
			c.names(&o.NotNull)
		}
		if inRequest {
			c.methodTLVs(cmd)
		}
	}
	if c.reading() && !o.isZero() {
		cmd.Options = new(o)
	}
}

func (c *coder) itemPaths(paths *map[string]Path) {
	for _, pointer := range pointersOf(c, paths) {
		if c.reading() {
			(*paths)[pointer] = c.r.strs(c.field)
		} else {
			c.w.strs((*paths)[pointer])
		}
	}
}

// pointersOf codes the keys of a map, which a reader allocates. Its values follow in the returned order.
func pointersOf[V any](c *coder, m *map[string]V) []string {
	pointers := slices.Sorted(maps.Keys(*m))
	c.names(&pointers)
	if !c.require(len(pointers) > 0, "is empty") {
		return nil
	}
	set(c, m, make(map[string]V))
	return pointers
}

func (c *coder) defaults(defaults *map[string]Default) {
	for _, pointer := range pointersOf(c, defaults) {
		d := (*defaults)[pointer]
		c.defaultValue(&d)
		if c.reading() {
			(*defaults)[pointer] = d
		}
	}
}

func (c *coder) defaultValue(d *Default) {
	number(c, &d.Depth, codec.MaxDepth)
	if c.reading() {
		d.Value = c.r.value(c.field)
	} else if err := c.w.value(d.Value); err != nil {
		c.fail(errorf(rpcerr.InvalidArgument, "cannot encode a default: %v", err).WithExecuted(rpcerr.ExecutedNo))
	}
}

func hasDefaults(splices []Splice) bool {
	return slices.ContainsFunc(splices, func(s Splice) bool { return s.Default != nil })
}

// spliceDefaults codes the defaults of splices that have already been coded. They have a TLV of their own.
func (c *coder) spliceDefaults(splices []Splice) {
	for i := range splices {
		if !c.require(!c.reading() || c.r.left() > 0, "has fewer entries than there are splices") {
			return
		}
		present := splices[i].Default != nil
		c.option(&present)
		if present {
			c.defaultValue(part(c, &splices[i].Default))
		}
	}
}
