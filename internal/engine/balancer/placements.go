package balancer

import (
	"slices"

	"github.com/mpreg/mpreg/internal/rpcerr"
)

// A Placement describes where one command would run, and why. It mirrors mpreg.Placement, which documents the fields.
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

// The limits to which a brief placement is truncated.
const (
	briefOthers = 3   // names in Others
	briefWhy    = 200 // bytes of Why
)

// placements collects the result of [Picker.Explain], and bounds its size. The result can be far larger than the
// request: each shard of a fan-out repeats the inputs and locs of its command, and each command lists all providers of
// its function. So once the result is large, further entries are brief, which means that the repeated parts are cut.
type placements struct {
	list      []Placement
	size      int64 // the approximate size of list in JSON, in bytes
	briefFrom int64 // the size above which entries become brief
	limit     int64 // the size above which add fails
}

// brief reports whether the result is so large that the next entry must be brief.
func (l *placements) brief() bool { return l.size > l.briefFrom }

// add appends p, truncated if entries are brief by now. It fails if the result would exceed the message size limit.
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
