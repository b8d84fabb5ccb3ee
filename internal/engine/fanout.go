package engine

import (
	"context"
	"slices"
	"strconv"
	"strings"

	"github.com/mpreg/mpreg/codec"
	"github.com/mpreg/mpreg/internal/registry"
	"github.com/mpreg/mpreg/internal/rpcerr"
	"github.com/mpreg/mpreg/internal/wire"
)

// A command that is to run at each of several locs becomes as many commands, one for each loc, and takes
// the list of their results as its own. So each of them is routed, retried and bounded as any other.

// part says what a command of a request stands for that its caller did not write so. The zero part is a
// command that stands for itself.
type part struct {
	of    string // the command that is run at each of several locs; empty for that command itself
	loc   string
	lists bool // the command only lists the results of its parts
}

// expand returns r with the parts of commands that run at each of several locs, and what its commands
// stand for; nil if there are none.
func (eng *Engine) expand(r *wire.Request) (*wire.Request, []part, []wire.LeftOut, error) {
	if !slices.ContainsFunc(r.Commands, func(c wire.Command) bool { return c.Options != nil && len(c.Options.FanOut) > 0 }) {
		return r, nil, nil, nil
	}
	if r.Refs != wire.RefsExplicit {
		return nil, nil, nil, rpcerr.New(rpcerr.InvalidRequest, rpcerr.ExecutedNo, "a command is to run at each of several locs: that needs explicit references")
	}
	out := *r
	out.Commands = make([]wire.Command, 0, 2*len(r.Commands))
	var parts []part
	var missing []wire.LeftOut
	for i := range r.Commands {
		c := &r.Commands[i]
		if c.Options == nil || len(c.Options.FanOut) == 0 {
			out.Commands, parts = append(out.Commands, *c), append(parts, part{})
			continue
		}
		locs, none := eng.Shards(r.Node, c)
		for _, pattern := range none {
			err := rpcerr.New(rpcerr.NotFound, rpcerr.ExecutedNo, "no node offers the function %q with a loc that begins with %q %s",
				c.Function, strings.TrimSuffix(pattern, "*"), registry.DescribeLocs(c.Locs)).At(c.Name, c.Function, eng.Self.Name())
			if c.Options.Optional == nil {
				return nil, nil, nil, err
			}
			missing = append(missing, wire.LeftOut{Name: c.Name, Loc: pattern, Error: err.ToWire()})
		}
		if err := roomFor(c, len(locs), len(out.Commands)+len(r.Commands)-i); err != nil {
			return nil, nil, nil, err.At(c.Name, c.Function, eng.Self.Name())
		}
		list := wire.Command{Name: c.Name, Function: c.Function, Args: make([]codec.Value, len(locs)), Refs: make(map[string]wire.Ref, len(locs))}
		for n, loc := range locs {
			one, manner := *c, *c.Options
			manner.FanOut = nil
			one.Name, one.Locs, one.Options = partName(c.Name, loc, n), Exactly([]string{loc}, c.Locs), &manner
			out.Commands, parts = append(out.Commands, one), append(parts, part{of: c.Name, loc: loc})
			list.Refs["/args/"+strconv.Itoa(n)] = wire.Ref{Command: one.Name}
		}
		out.Commands, parts = append(out.Commands, list), append(parts, part{lists: true})
	}
	return &out, parts, missing, nil
}

// partName returns the name of the call at one of several locs, as events and errors have it.
func partName(command, loc string, n int) string {
	if name := command + "[" + loc + "]"; len(name) <= wire.MaxName {
		return name
	}
	number := "[" + strconv.Itoa(n) + "]"
	return strings.ToValidUTF8(command[:min(len(command), wire.MaxName-len(number))], "") + number
}

// roomFor refuses a command that runs at so many locs beside other commands, if that is too much for a request,
// or if the command has so many locs of its own that none can be added.
func roomFor(c *wire.Command, locs, others int) *rpcerr.Error {
	if locs+others > wire.MaxCommands {
		return rpcerr.LimitError("cmds_entries", wire.MaxCommands, rpcerr.ExecutedNo,
			"with a call at each of %d locs, the request has more than %d commands: ask for fewer at a time", locs, wire.MaxCommands)
	}
	if len(c.Locs) >= registry.MaxCallLocs {
		return rpcerr.LimitError("locs_entries", registry.MaxCallLocs, rpcerr.ExecutedNo, "with one more loc for each call, the command has more than %d", registry.MaxCallLocs)
	}
	return nil
}

// list returns the results of the parts of a command, as its own result.
func (e *Execution) list(ctx context.Context, call *Call) (codec.Value, error) {
	if len(call.Splices) > 0 { // some results are in the file for leases
		in, err := e.engine.Fill(ctx, call)
		if err != nil {
			return codec.Value{}, err
		}
		defer in.Release()
	}
	args := call.Invocation.Args
	if args == nil {
		args = []codec.Value{}
	}
	v, err := codec.Encode(e.Codec, args)
	if err != nil {
		return codec.Value{}, rpcerr.New(rpcerr.Internal, rpcerr.ExecutedYes, "the results can't be listed: %w", err)
	}
	return v, nil
}

// lists reports whether a command only lists the results of its parts.
func (e *Execution) lists(index int) bool { return len(e.parts) > 0 && e.parts[index].lists }

// Shards returns the locs at which a command is to run, each once. A loc that ends with "*" stands for all
// that are offered now and begin so, in the order of texts; none has those for which there are none.
func (eng *Engine) Shards(node string, c *wire.Command) (locs, none []string) {
	seen := make(map[string]bool)
	for _, loc := range c.Options.FanOut {
		some := []string{loc}
		if prefix, all := strings.CutSuffix(loc, "*"); all {
			if some = eng.offeredWith(node, c, prefix); len(some) == 0 {
				none = append(none, loc)
			}
		}
		for _, loc := range some {
			if !seen[loc] {
				seen[loc], locs = true, append(locs, loc)
			}
		}
	}
	return locs, none
}

// offeredWith returns the locs with a prefix at which a command can run now: at the node with this id or
// name, or at any if that is empty.
func (eng *Engine) offeredWith(node string, c *wire.Command, prefix string) []string {
	id := node
	if m := eng.cluster.Find(node); node != "" && m != nil {
		id = m.ID
	}
	var locs []string
	add := func(all []string) {
		if slices.ContainsFunc(c.Locs, func(loc string) bool { return !slices.Contains(all, loc) }) {
			return
		}
		for _, loc := range all {
			if strings.HasPrefix(loc, prefix) {
				locs = append(locs, strings.Clone(loc))
			}
		}
	}
	if node == "" || id == eng.Self.ID || id == eng.Self.Name() {
		eng.Own.EachLocs(c.Function, add)
	}
	eng.cluster.Routes.EachLocs(c.Function, id, add)
	return registry.SortedSet(locs)
}
