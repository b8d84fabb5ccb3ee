package plan

import (
	"strings"

	"github.com/mpreg/mpreg/internal/wire"
)

// nameIndex looks up commands by name.
type nameIndex struct {
	index map[string]int
	// lengths[n] is set if some name has n bytes. It saves the map lookup for most
	// strings.
	lengths []bool
}

// indexNames builds the index, rejecting empty and duplicate names.
func indexNames(cmds []wire.Command) (*nameIndex, error) {
	longest := 0
	for i := range cmds {
		longest = max(longest, len(cmds[i].Name))
	}
	n := &nameIndex{index: make(map[string]int, len(cmds)), lengths: make([]bool, longest+1)}
	var duplicates []string
	reported := map[string]bool{}
	for i := range cmds {
		name := cmds[i].Name
		if name == "" {
			return nil, wire.Errorf(wire.InvalidRequest, "command %d has no name", i)
		}
		if _, ok := n.index[name]; !ok {
			n.index[name] = i
			n.lengths[len(name)] = true
		} else if !reported[name] {
			reported[name] = true
			duplicates = append(duplicates, name)
		}
	}
	if duplicates != nil {
		return nil, wire.Errorf(wire.InvalidRequest,
			"duplicate command names: %s; names must be unique within a request", formatNames(duplicates, ", ")).
			With(wire.DetailCommand, duplicates[0]).With(detailDuplicates, duplicates)
	}
	return n, nil
}

// match returns the command that s refers to, or -1, and the length of its name. s must
// equal the name or start with it and a dot. The longest name wins.
//
// It reads no further than the longest name (at most 256 bytes on the wire), so long
// strings cost nothing extra.
func (n *nameIndex) match(s string) (command, length int) {
	if len(s) < len(n.lengths) && n.lengths[len(s)] {
		if i, ok := n.index[s]; ok {
			return i, len(s)
		}
	}
	for end := min(len(s), len(n.lengths)); ; {
		end = strings.LastIndexByte(s[:end], '.')
		if end < 0 {
			return -1, 0
		}
		if n.lengths[end] {
			if i, ok := n.index[s[:end]]; ok {
				return i, end
			}
		}
	}
}
