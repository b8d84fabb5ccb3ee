package main

import (
	"fmt"
	"io"
	"slices"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/codec"
)

// Limits on the warnings about a partial answer, which can have 250,000 entries.
const (
	maxWarnedCommands     = 10
	maxWarningsPerCommand = 5
)

// leftOutWarnings describes the first failed optional calls and missing shards of each command, and
// counts the rest.
func leftOutWarnings(r *mpreg.Response) []string {
	const remedy = "; --envelope lists all of them"
	var commands []string
	entries := make(map[string][]mpreg.LeftOut)
	for _, out := range r.LeftOut {
		if entries[out.Command] == nil {
			commands = append(commands, out.Command)
		}
		entries[out.Command] = append(entries[out.Command], out)
	}
	var warnings []string
	for _, name := range commands[:min(len(commands), maxWarnedCommands)] {
		list := entries[name]
		for _, out := range list[:min(len(list), maxWarningsPerCommand)] {
			// A shard that was called has an entry in the list of results, even if the call failed.
			if shards, ok := r.Shards[name]; ok && out.Loc != "" && !slices.Contains(shards, out.Loc) {
				warnings = append(warnings, "incomplete result: "+out.Err.Error())
			} else {
				warnings = append(warnings, "optional command failed, using its fallback: "+out.Err.Error())
			}
		}
		if n := len(list) - maxWarningsPerCommand; n > 0 {
			warnings = append(warnings, fmt.Sprintf("command %q has %d more failed or missing elements%s", name, n, remedy))
		}
	}
	if n := len(commands) - maxWarnedCommands; n > 0 {
		warnings = append(warnings, fmt.Sprintf("%d more commands have fallbacks or missing shards%s", n, remedy))
	}
	return warnings
}

// jsonLeftOut is the JSON form of an [mpreg.LeftOut].
type jsonLeftOut struct {
	Name  string    `json:"name"`
	Loc   string    `json:"loc,omitempty"`
	Error jsonError `json:"error"`
}

// printEnvelope writes a response in the format of POST /run?envelope=true.
func (t *target) printEnvelope(w io.Writer, r *mpreg.Response) error {
	body, err := r.AppendJSON(nil)
	if err != nil {
		return err
	}
	if r.Levels != nil || r.Summary != nil { // the object already has a member "results"
		body = body[:len(body)-len("}")]
	} else {
		body = append([]byte(`{"results":`), body...)
	}
	leftOut := make([]jsonLeftOut, len(r.LeftOut))
	for i, out := range r.LeftOut {
		leftOut[i] = jsonLeftOut{out.Command, out.Loc, newJSONError(out.Err)}
	}
	shards := make(map[string][]string, len(r.Shards))
	for name, locs := range r.Shards {
		shards[name] = append([]string{}, locs...) // never null
	}
	if body, err = (codec.JSON{}).Append(append(body, `,"left_out":`...), leftOut); err != nil {
		return err
	}
	if body, err = (codec.JSON{}).Append(append(body, `,"shards":`...), shards); err != nil {
		return err
	}
	return t.printValue(w, codec.Raw(codec.JSON{}, append(body, '}')))
}
