package wire

import (
	"time"

	"github.com/mpreg/mpreg/codec"
	"github.com/mpreg/mpreg/internal/rpcerr"
)

// CommandOptions control how a command is routed and executed. Few commands have any.
// Nodes of the first release do not support them and reject the request, because of its
// "refs" value in JSON or an unknown option bit or tag in a frame.
type CommandOptions struct {
	// Prefer lists locs to use if a node that offers them is healthy and not overloaded.
	Prefer []string `json:"prefer" validate:"max=256,dive,required,max=256"`

	// Key routes commands with equal keys to the same node. A reference at [KeyPath] may
	// supply it instead.
	Key string `json:"key" validate:"max=4096"`

	// FanOut calls the function once per loc and yields the list of results. "shard=*"
	// matches every loc with the prefix "shard=".
	FanOut []string `json:"at_each" validate:"max=10000,dive,required,max=256"`

	// RequireShards, if positive, fails a FanOut that has fewer shards, or a shard whose last
	// provider has died.
	RequireShards int `json:"require_shards" validate:"gte=0,lte=250000"`

	// ForEach lists pointers of [Command.Refs] that all refer to the same list. The function is
	// called once per element, which takes the list's place there.
	ForEach []string `json:"for_each" validate:"max=10000,dive,required,max=4096"`

	// Optional substitutes a fallback for the result if the command fails.
	Optional *Optional `json:"optional"`
}

// Optional holds the timeout and fallback result of an optional command.
type Optional struct {
	AfterMS  float64     `json:"after_ms" validate:"gte=0"` // from the command's start; 0 means no timeout
	Fallback codec.Value `json:"fallback"`
}

// Optional returns the command's fallback and timeout, or nil if it is not declared optional.
func (c *Command) Optional() *Optional {
	if c.Options == nil {
		return nil
	}
	return c.Options.Optional
}

// After returns AfterMS as a duration, or 0 if only the request's deadline applies.
func (o *Optional) After() time.Duration { return duration(o.AfterMS) }

// KeyPath is the path of a reference that supplies a command's routing key.
const KeyPath = "/key"

// triviallyValid is the validation fast path; see [Request.triviallyValid].
func (o *CommandOptions) triviallyValid() bool {
	return o == nil || areTrivialNames(o.Prefer) && len(o.Key) <= maxKey && areTrivialNames(o.FanOut) &&
		areTrivialNames(o.ForEach) && o.RequireShards >= 0 && o.RequireShards <= MaxElements &&
		(o.Optional == nil || o.Optional.AfterMS >= 0)
}

// HasFanOutOptions reports whether o, which may be nil, has any option that concerns a fan-out.
func (o *CommandOptions) HasFanOutOptions() bool {
	return o != nil && len(o.FanOut)+len(o.ForEach)+o.RequireShards > 0
}

// isZero reports whether o, which may be nil, sets no option.
func (o *CommandOptions) isZero() bool {
	return o == nil || len(o.Prefer) == 0 && o.Key == "" && !o.HasFanOutOptions() && o.Optional == nil
}

// hasCommandOptions reports whether any command of r has options.
func (r *Request) hasCommandOptions() bool {
	for i := range r.Commands {
		if r.Commands[i].Options != nil {
			return true
		}
	}
	return false
}

// TLV tags of command options. All are even, because ignoring an option would be incorrect.
const (
	tagPrefer        = 2
	tagKey           = 4
	tagFanOut        = 6
	tagOptional      = 8
	tagForEach       = 10
	tagRequireShards = 12
)

var commandOptionNames = [...]string{
	tagPrefer: "prefer", tagKey: "key", tagFanOut: "at_each", tagOptional: "optional",
	tagForEach: "for_each", tagRequireShards: "require_shards",
}

// commandOptions writes the options of c, which may be nil, as TLVs.
func (f *Frame) commandOptions(c *Command) error {
	opts := c.Options
	if opts == nil {
		f.count(0)
		return nil
	}
	f.count(btoi(len(opts.Prefer) > 0) + btoi(opts.Key != "") + btoi(len(opts.FanOut) > 0) + btoi(opts.Optional != nil) +
		btoi(len(opts.ForEach) > 0) + btoi(opts.RequireShards > 0))
	for _, locs := range [...]struct {
		tag  uint64
		list []string
	}{{tagPrefer, opts.Prefer}, {tagFanOut, opts.FanOut}, {tagForEach, opts.ForEach}} {
		if len(locs.list) > 0 {
			var content Frame
			content.strs(locs.list)
			f.uvarint(locs.tag)
			f.nested(&content)
		}
	}
	f.stringTLV(tagKey, opts.Key)
	if opts.RequireShards > 0 {
		f.numbersTLV(tagRequireShards, uint64(opts.RequireShards))
	}
	if opts.Optional != nil {
		var content Frame
		content.uvarint(microseconds(opts.Optional.After()))
		if err := content.value(opts.Optional.Fallback); err != nil {
			return c.notExecuted(errorf(rpcerr.InvalidArgument, "cannot encode fallback: %v", err))
		}
		f.uvarint(tagOptional)
		f.nested(&content)
	}
	return nil
}

// commandOptions is the inverse of Frame.commandOptions. It returns nil if there are none.
func (d *frameReader) commandOptions() *CommandOptions {
	var opts *CommandOptions
	var seen uint64 // bitmask of tags
	for range d.count("tlvs", 2) {
		tag, data := d.uvarint("tlvs"), d.bytes("tlvs")
		switch {
		case d.err != nil:
			return opts
		case tag >= uint64(len(commandOptionNames)) || commandOptionNames[tag] == "":
			d.unknownTag(tag)
			continue
		case seen&(1<<tag) != 0:
			d.fail(commandOptionNames[tag], "is duplicated")
			return opts
		}
		seen |= 1 << tag
		if opts == nil {
			opts = new(CommandOptions)
		}
		switch tag {
		case tagPrefer:
			d.nested(data, func() { opts.Prefer = d.names("prefer") })
		case tagKey:
			opts.Key = d.toString("key", data)
		case tagFanOut:
			d.nested(data, func() { opts.FanOut = d.names("at_each") })
		case tagForEach:
			d.nested(data, func() { opts.ForEach = d.names("for_each") })
			if len(opts.ForEach) == 0 { // the function would silently get the whole list
				d.fail("for_each", "is empty")
			}
		case tagRequireShards:
			d.nested(data, func() { opts.RequireShards = int(d.uvarintMax("require_shards", MaxElements)) })
			if opts.RequireShards == 0 {
				d.fail("require_shards", "is 0, must be at least 1")
			}
		case tagOptional:
			d.nested(data, func() {
				opts.Optional = &Optional{AfterMS: milliseconds(d.micros("optional"))}
				opts.Optional.Fallback = d.value("optional")
			})
		}
	}
	if opts.isZero() {
		return nil
	}
	return opts
}
