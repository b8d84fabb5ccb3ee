package diagnosis

import "slices"

// maxMatchWork bounds the bytes of locs that a shardSet compares. A real cluster needs far fewer, but a node also
// diagnoses the samples of its callers, and matching is quadratic at worst.
const maxMatchWork = 4 << 20

// A shardSet tells whether an error or a registration may belong to one of some shards.
type shardSet struct {
	anywhere   bool
	byFirstLoc map[string][]*shard
	work       int
}

// newShardSet returns a set of shards. None mean the whole function.
func newShardSet(shards []*shard) *shardSet {
	set := &shardSet{anywhere: len(shards) == 0, byFirstLoc: make(map[string][]*shard)}
	for _, s := range shards {
		if len(s.locs) == 0 {
			set.anywhere = true
		} else {
			set.byFirstLoc[s.locs[0]] = append(set.byFirstLoc[s.locs[0]], s)
		}
	}
	return set
}

// matches reports whether locs include all those of a shard. Nothing matches once the work is at its limit.
func (set *shardSet) matches(locs []string) bool {
	if set.anywhere {
		return true
	}
	for _, loc := range locs {
		if !set.spend(loc, 1) {
			return false
		}
		for _, s := range set.byFirstLoc[loc] {
			missing := func(wanted string) bool { return !set.spend(wanted, len(locs)) || !slices.Contains(locs, wanted) }
			if !slices.ContainsFunc(s.locs, missing) {
				return true
			}
		}
	}
	return false
}

// spend counts n comparisons of a loc, and reports whether they are within the limit.
func (set *shardSet) spend(loc string, n int) bool {
	if left := maxMatchWork - set.work; len(loc) >= left/n {
		set.work = maxMatchWork
		return false
	}
	set.work += n * (len(loc) + 1)
	return true
}
