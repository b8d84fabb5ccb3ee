package engine

import (
	"slices"
	"strconv"
	"strings"

	"github.com/mpreg/mpreg/codec"
	"github.com/mpreg/mpreg/internal/registry"
	"github.com/mpreg/mpreg/internal/rpcerr"
	"github.com/mpreg/mpreg/internal/wire"
)

// A fan-out command is expanded into one command per loc, plus a gather command that lists their
// results under the original name. Each part is thus routed, retried and limited like any other
// command.

// A fanOutPart describes a command's role in a fan-out. It is zero for an ordinary command.
type fanOutPart struct {
	parent string // name of the fan-out command; empty for the gather command
	loc    string
	gather bool // the command collects the results of the parts
}

// expand returns r with its fan-out commands expanded, the role of each resulting command, and the
// optional patterns that matched no loc. Without a fan-out it returns r itself and nil slices.
func (eng *Engine) expand(r *wire.Request) (*wire.Request, []fanOutPart, []wire.LeftOut, error) {
	if !slices.ContainsFunc(r.Commands, func(c wire.Command) bool { return c.Options != nil && len(c.Options.FanOut) > 0 }) {
		return r, nil, nil, nil
	}
	if r.Refs != wire.RefsExplicit {
		return nil, nil, nil, rpcerr.New(rpcerr.InvalidRequest, rpcerr.ExecutedNo,
			"a command is to run at each of several locs: that needs explicit references")
	}
	out := *r
	out.Commands = make([]wire.Command, 0, 2*len(r.Commands))
	var parts []fanOutPart
	var missing []wire.LeftOut
	for i := range r.Commands {
		c := &r.Commands[i]
		if c.Options == nil || len(c.Options.FanOut) == 0 {
			out.Commands, parts = append(out.Commands, *c), append(parts, fanOutPart{})
			continue
		}
		locs, unmatched := eng.fanOutLocs(r.Node, c)
		for _, pattern := range unmatched {
			err := rpcerr.New(rpcerr.NotFound, rpcerr.ExecutedNo, "no node offers the function %q with a loc that begins with %q %s",
				c.Function, strings.TrimSuffix(pattern, "*"), registry.DescribeLocs(c.Locs)).At(c.Name, c.Function, eng.node.Name())
			if c.Options.Optional == nil {
				return nil, nil, nil, err
			}
			missing = append(missing, wire.LeftOut{Name: c.Name, Loc: pattern, Error: err.ToWire()})
		}
		if err := checkFanOut(c, len(locs), len(out.Commands)+len(r.Commands)-i); err != nil {
			return nil, nil, nil, err.At(c.Name, c.Function, eng.node.Name())
		}
		list := wire.Command{
			Name: c.Name, Function: c.Function,
			Args: make([]codec.Value, len(locs)), Refs: make(map[string]wire.Ref, len(locs)),
		}
		for n, loc := range locs {
			one, options := *c, *c.Options
			options.FanOut = nil
			one.Name, one.Locs, one.Options = partName(c.Name, loc, n), mergeLocs([]string{loc}, c.Locs), &options
			out.Commands, parts = append(out.Commands, one), append(parts, fanOutPart{parent: c.Name, loc: loc})
			list.Refs["/args/"+strconv.Itoa(n)] = wire.Ref{Command: one.Name}
		}
		out.Commands, parts = append(out.Commands, list), append(parts, fanOutPart{gather: true})
	}
	return &out, parts, missing, nil
}

// partName returns the name of the nth part of a fan-out, as shown in events and errors.
func partName(command, loc string, n int) string {
	if name := command + "[" + loc + "]"; len(name) <= wire.MaxName {
		return name
	}
	number := "[" + strconv.Itoa(n) + "]"
	return strings.ToValidUTF8(command[:min(len(command), wire.MaxName-len(number))], "") + number
}

// checkFanOut rejects a fan-out that would exceed the limit of commands per request or of locs per
// command.
func checkFanOut(c *wire.Command, locs, others int) *rpcerr.Error {
	if locs+others > wire.MaxCommands {
		return rpcerr.LimitError("cmds_entries", wire.MaxCommands, rpcerr.ExecutedNo,
			"with a call at each of %d locs, the request has more than %d commands: ask for fewer at a time", locs, wire.MaxCommands)
	}
	if len(c.Locs) >= registry.MaxCallLocs {
		return rpcerr.LimitError("locs_entries", registry.MaxCallLocs, rpcerr.ExecutedNo,
			"with one more loc for each call, the command has more than %d", registry.MaxCallLocs)
	}
	return nil
}

// gather returns the results of a fan-out's parts as a list.
func (e *Execution) gather(call *callState) (codec.Value, error) {
	if len(call.splices) > 0 { // some results are leased
		in, err := e.engine.loadInputs(call.scope, call)
		if err != nil {
			return codec.Value{}, err
		}
		defer in.release()
	}
	args := call.invocation.Args
	if args == nil {
		args = []codec.Value{}
	}
	v, err := codec.Encode(e.codec, args)
	if err != nil {
		return codec.Value{}, rpcerr.New(rpcerr.Internal, rpcerr.ExecutedYes, "the results can't be listed: %w", err)
	}
	return v, nil
}

// isGather reports whether a command only collects the results of a fan-out.
func (e *Execution) isGather(index int) bool { return len(e.parts) > 0 && e.parts[index].gather }

// fanOutLocs returns the distinct locs of a fan-out. A loc that ends in "*" expands to all currently
// offered locs with that prefix, sorted; unmatched lists the patterns that have none.
func (eng *Engine) fanOutLocs(node string, c *wire.Command) (locs, unmatched []string) {
	seen := make(map[string]bool)
	for _, loc := range c.Options.FanOut {
		matches := []string{loc}
		if prefix, all := strings.CutSuffix(loc, "*"); all {
			if matches = eng.offeredLocs(node, c, prefix); len(matches) == 0 {
				unmatched = append(unmatched, loc)
			}
		}
		for _, loc := range matches {
			if !seen[loc] {
				seen[loc], locs = true, append(locs, loc)
			}
		}
	}
	return locs, unmatched
}

// offeredLocs returns the locs with the given prefix at which a command can run now. If node is not
// empty, only the node with that id or name counts.
func (eng *Engine) offeredLocs(node string, c *wire.Command, prefix string) []string {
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
	if node == "" || id == eng.node.ID || id == eng.node.Name() {
		eng.offers.EachLocs(c.Function, add)
	}
	eng.cluster.Routes.EachLocs(c.Function, id, add)
	return registry.SortedSet(locs)
}
