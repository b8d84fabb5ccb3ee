package wire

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
