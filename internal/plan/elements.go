package plan

import (
	"strconv"
	"strings"

	"github.com/mpreg/mpreg/internal/rpcerr"
	"github.com/mpreg/mpreg/internal/wire"
)

// Elements names the calls of a fan-out.
type Elements struct {
	Command *wire.Command
	Shards  []string // one per element; nil in a map
}

// Label returns an element's shard, or its index in a map.
func (e *Elements) Label(position int) string {
	if e.Shards != nil {
		return e.Shards[position]
	}
	return strconv.Itoa(position)
}

// Name returns the name of an element in events and errors, such as "count[17]".
func (e *Elements) Name(position int) string {
	command := e.Command.Name
	if name := command + "[" + e.Label(position) + "]"; len(name) <= wire.MaxName {
		return name
	}
	number := "[" + strconv.Itoa(position) + "]"
	return strings.ToValidUTF8(command[:min(len(command), wire.MaxName-len(number))], "") + number
}

// At returns the command that an element runs.
func (e *Elements) At(position int) *wire.Command {
	c := *e.Command
	c.Name = e.Name(position)
	if e.Shards != nil {
		c.Locs = wire.ShardLast(c.Locs, e.Shards[position])
		c.Sharded = true
	}
	return &c
}

// TooManyElements returns the error of a request whose fan-outs exceed [wire.MaxElements].
func TooManyElements() *rpcerr.Error {
	return rpcerr.LimitError("elements", wire.MaxElements, rpcerr.ExecutedNo,
		"the request's fan-outs have more than %d elements; batch the elements or split the request", wire.MaxElements)
}
