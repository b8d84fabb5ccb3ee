package plan

import (
	"github.com/mpreg/mpreg/codec"
	"github.com/mpreg/mpreg/internal/wire"
)

// ResolveCommand calls Resolve for an ordinary command, which has its own name and no overrides.
func (p *Plan) ResolveCommand(i int, result func(int) codec.Value) ([]codec.Value, map[string]codec.Value, []wire.Splice, error) {
	return p.Resolve(i, p.cmds[i].Name, result, nil)
}
