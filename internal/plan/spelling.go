package plan

import (
	"encoding/json"

	"github.com/mpreg/mpreg/internal/rpcerr"
	"github.com/mpreg/mpreg/internal/wire"
)

// CheckSpelling refuses a JSON request that may not mean what its sender has written: one with a field that has no effect, or
// with a text that names mode would replace. Stored files and the clients of the original mpreg are not checked.
func CheckSpelling(r *wire.Request) *rpcerr.Error {
	if r.Ignored != nil {
		return r.Ignored.WithExecuted(rpcerr.ExecutedNo)
	}
	if ModeOf(r) == Explicit || len(r.Commands) < 2 {
		return nil
	}
	c := collector{cmds: r.Commands, usedBy: make([]int, len(r.Commands))}
	if c.names.init(r.Commands, Names) != nil {
		return nil // planning reports that
	}
	for i := range r.Commands {
		if c.collectNamed(i) != nil || len(c.bindings) == 0 {
			continue
		}
		b, name := &c.bindings[0], r.Commands[i].Name
		source, _ := json.Marshal(append([]string{r.Commands[b.From].Name}, b.Path...))
		return rpcerr.New(rpcerr.InvalidRequest, rpcerr.ExecutedNo,
			`command %q: a text in %s names the command %q. To send the text, add "refs":"explicit" to the request. `+
				`To send the result, also put null in its place, and add "refs":{%q:%s} to the command, with the pointer to that null`,
			name, b.argumentPath(), r.Commands[b.From].Name, b.argumentPath(), rpcerr.Shorten(string(source), maxPathBytes)).WithCommand(name)
	}
	return nil
}
