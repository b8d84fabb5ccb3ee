package wire

import (
	"strings"

	"github.com/mpreg/mpreg/codec"
)

// An arena allocates the strings and lists of a call graph in blocks, instead of several times per command.
// The blocks are small, because a name that outlives its request keeps its block alive.
type arena struct {
	commands int // still to be read; sizes the next blocks

	text    strings.Builder
	strings []string
	values  []codec.Value
	refs    Refs
}

const (
	maxBlockBytes   = 1 << 10
	maxBlockEntries = 256
)

// string returns a copy of data. At most remaining bytes follow it.
func (a *arena) string(data []byte, remaining int) string {
	if len(data) > a.text.Cap()-a.text.Len() {
		a.text.Reset()
		a.text.Grow(len(data) + min(remaining, maxBlockBytes))
	}
	start := a.text.Len()
	a.text.Write(data)
	return a.text.String()[start:]
}

// take returns n entries from a block, with no spare capacity. A new block has room for n entries for each of
// the given number of commands.
func take[S ~[]E, E any](block *S, n, commands int) S {
	if n == 0 {
		return nil
	}
	if n > len(*block) {
		*block = make(S, max(n, min(n*min(commands, maxBlockEntries), maxBlockEntries)))
	}
	entries := (*block)[:n:n]
	*block = (*block)[n:]
	return entries
}
