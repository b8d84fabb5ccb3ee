package wire

import (
	"slices"
	"strings"
)

// IsPattern reports whether a loc of a fan-out ends in a wildcard.
func IsPattern(loc string) bool { return strings.HasSuffix(loc, "*") }

// Shard returns the shard of one call of a fan-out over locs, and "" for any other command.
func (c *Command) Shard() string {
	if !c.Sharded {
		return ""
	}
	return c.Locs[len(c.Locs)-1]
}

// ShardLast returns locs with shard at the end, which is where a function looks for it. If shard is empty, it
// returns locs.
func ShardLast(locs []string, shard string) []string {
	if shard == "" || len(locs) > 0 && locs[len(locs)-1] == shard {
		return locs
	}
	others := slices.DeleteFunc(slices.Clone(locs), func(loc string) bool { return loc == shard })
	return append(others, shard)
}

// Shards says which shard each result of a fan-out over locs came from.
type Shards struct {
	Name string   // command name
	Locs []string // in the order of the results
}

// shards appends the "shards" field of a response.
func (b *limitedWriter) shards(list []Shards) {
	b.literal(`,"shards":{`)
	for i, s := range list {
		if i > 0 {
			b.literal(",")
		}
		b.string(s.Name)
		b.literal(":[")
		for k, loc := range s.Locs {
			if k > 0 {
				b.literal(",")
			}
			b.string(loc)
		}
		b.literal("]")
	}
	b.literal("}")
}

// shards writes the content of a tagShards TLV.
func (f *Frame) shards(list []Shards) {
	f.count(len(list))
	for _, s := range list {
		f.str(s.Name)
		f.strs(s.Locs)
	}
}

// shards is the inverse of Frame.shards.
func (d *frameReader) shards() []Shards {
	const minSize = 2 // one length prefix per field
	list := make([]Shards, d.count("shards", minSize))
	seen := make(map[string]bool)
	for i := range list {
		name := d.name("shards")
		if seen[name] {
			d.fail("shards", "has duplicate key %q", truncate(name))
		}
		seen[name], list[i] = true, Shards{Name: name, Locs: d.names("shards")}
		if d.err != nil {
			return nil
		}
	}
	return list
}
