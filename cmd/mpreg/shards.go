package main

import (
	"fmt"
	"io"
	"strings"

	"github.com/mpreg/mpreg"
)

// checkShards follows a request whose named commands have patterns without a number of shards. It says which shards they
// have called, because only the user can tell whether those are all. It fails if the response knows of another.
func (t *target) checkShards(w io.Writer, response *mpreg.Response, commands []string) error {
	for _, name := range commands {
		shards := response.Shards[name]
		t.warn(w, fmt.Sprintf("%s called %d shards: %s; to fail if one has never started, require their number",
			name, len(shards), strings.Join(shards, " ")))
		for _, out := range response.LeftOut {
			if out.Command == name {
				incomplete := *out.Err
				incomplete.Executed = mpreg.ExecutedYes // on the other shards
				return t.failed(&incomplete, true)
			}
		}
	}
	return nil
}
