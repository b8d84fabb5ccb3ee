package plan

import (
	"strings"

	"github.com/mpreg/mpreg/internal/rpcerr"
	"github.com/mpreg/mpreg/internal/wire"
)

// nameIndex looks up commands by name.
type nameIndex struct {
	cmds  []wire.Command
	index map[string]int // nil if there are few commands
	// lengths[n] is set if some name has n bytes. It saves the lookup for most strings, and is built only in
	// names mode.
	lengths []bool
}

// maxUnindexed is the number of commands up to which a linear search is cheaper than a map.
const maxUnindexed = 16

// init builds the index, rejecting empty and duplicate names.
func (n *nameIndex) init(cmds []wire.Command, mode Mode) error {
	if n.cmds = cmds; len(cmds) > maxUnindexed {
		n.index = make(map[string]int, len(cmds))
	}
	var duplicates []string
	reported := map[string]bool{}
	longest := 0
	for i := range cmds {
		name := cmds[i].Name
		if name == "" {
			return rpcerr.New(rpcerr.InvalidRequest, rpcerr.ExecutedMaybe, "command %d has no name", i)
		}
		longest = max(longest, len(name))
		switch first, ok := n.find(name); {
		case !ok:
			n.index[name] = i
		case first != i && !reported[name]:
			reported[name] = true
			duplicates = append(duplicates, name)
		}
	}
	if duplicates != nil {
		return rpcerr.New(rpcerr.InvalidRequest, rpcerr.ExecutedMaybe,
			"duplicate command names: %s; names must be unique within a request", formatNames(duplicates, ", ")).
			WithCommand(duplicates[0]).WithDetail(detailDuplicates, duplicates)
	}
	if mode == Names {
		n.lengths = make([]bool, longest+1)
		for i := range cmds {
			n.lengths[len(cmds[i].Name)] = true
		}
	}
	return nil
}

// find returns the first command with a name.
func (n *nameIndex) find(name string) (int, bool) {
	if n.index != nil {
		i, ok := n.index[name]
		return i, ok
	}
	for i := range n.cmds {
		if n.cmds[i].Name == name {
			return i, true
		}
	}
	return 0, false
}

// match returns the command that s refers to, or -1, and the length of its name. s must
// equal the name or start with it and a dot. The longest name wins.
//
// It reads no further than the longest name (at most 256 bytes on the wire), so long
// strings cost nothing extra.
func (n *nameIndex) match(s string) (command, length int) {
	if len(s) < len(n.lengths) && n.lengths[len(s)] {
		if i, ok := n.find(s); ok {
			return i, len(s)
		}
	}
	for end := min(len(s), len(n.lengths)); ; {
		end = strings.LastIndexByte(s[:end], '.')
		if end < 0 {
			return -1, 0
		}
		if n.lengths[end] {
			if i, ok := n.find(s[:end]); ok {
				return i, end
			}
		}
	}
}
