package balancer

import (
	"slices"

	"github.com/mpreg/mpreg/internal/rpcerr"
)

// Placement mirrors mpreg.Placement.
type Placement struct {
	Command  string   `json:"command"`
	Function string   `json:"function"`
	Locs     []string `json:"locs,omitempty"`
	After    []string `json:"after,omitempty"`
	Node     string   `json:"node,omitempty"`
	Why      string   `json:"why"`
	Others   []string `json:"others,omitempty"`
}

// size returns the approximate size of p in JSON.
func (p *Placement) size() int64 {
	const overhead, perName = 64, len(`"",`)
	size := overhead + len(p.Command) + len(p.Function) + len(p.Node) + len(p.Why)
	for _, list := range [...][]string{p.Locs, p.After, p.Others} {
		for _, name := range list {
			size += len(name) + perName
		}
	}
	return int64(size)
}

// What a brief placement keeps.
const (
	briefOthers = 3
	briefWhy    = 200 // bytes
)

// placements is the result of an explanation. Each shard of a fan-out repeats the inputs and locs of its command, and
// each command the providers of its function, so the later entries of a large result are brief.
type placements struct {
	list      []Placement
	size      int64 // approximate, in JSON
	briefFrom int64 // the size at which entries become brief
	limit     int64 // of the size
}

// brief reports whether the next entry omits what others repeat.
func (l *placements) brief() bool { return l.size > l.briefFrom }

// add appends p. It fails if no message could carry the result.
func (l *placements) add(p Placement) error {
	if l.brief() {
		p.Why = rpcerr.Shorten(p.Why, briefWhy)
		if len(p.Others) > briefOthers {
			p.Others = slices.Clone(p.Others[:briefOthers])
		}
	}
	l.size += p.size()
	if l.size > l.limit {
		return rpcerr.LimitError("message_bytes", l.limit, rpcerr.ExecutedNo,
			"the explanation exceeds the message size limit of %d bytes; explain fewer commands or shards", l.limit)
	}
	l.list = append(l.list, p)
	return nil
}
