// Package plan turns a request into a graph that can be run. A request is a
// list of commands. Each command calls a function, and its arguments may refer
// to the results of other commands. A [Plan] says which command uses which
// results, in what order the commands run, and what the arguments of a command
// are once the results are there. A request that cannot be run has no Plan.
//
// The package is pure: no I/O, no goroutine, no clock. An executor makes a Plan
// with [New], asks a [Progress] which commands may start, calls [Plan.Resolve]
// for their arguments, and reports each command that has ended. Everything but
// sorting takes time and memory linear in the size of the request, whatever its
// shape, because requests come from strangers.
//
// # References
//
// In names mode a JSON string that equals the name of another command stands
// for the result of that command. The string may stand at any depth in the
// arguments and in the values of keyword arguments. "name.field.0" stands for a
// part of the result; if several command names fit, the longest wins. A
// command's own name is data. Strings in other codecs are data too: the mode is
// for clients that know nothing but JSON.
//
// In explicit mode strings are data. The Refs of a command say which places in
// its arguments are replaced by which results.
//
// In both modes a result is put in place once and is never searched for
// references itself.
//
// # Leases
//
// A result may have stayed at the node that made it; a [wire.Lease] stands for
// such a result. An argument that takes some of it can't be built here: instead
// [Plan.Resolve] returns splices, which say what goes where. The node that runs
// the command fetches what it needs, and [Splice] builds the argument there by
// the same rules.
package plan

import (
	"fmt"
	"strconv"
	"strings"

	"github.com/mpreg/mpreg/codec"
	"github.com/mpreg/mpreg/internal/wire"
)

// MaxReferences bounds the references of one request. The keys and indexes of
// a reference's path count too. A reference takes four bytes in a message and a
// hundred in a [Plan]: without a bound a message of 64 MiB would grow to
// gigabytes.
const MaxReferences = 1 << 18

// Keys of a refusal's details, besides those of package wire.
const (
	DetailCycle      = "cycle"          // []string: each command uses the next, the last uses the first
	DetailDuplicates = "duplicates"     // []string: the names given more than once
	DetailPlace      = wire.DetailPlace // the pointer of the place concerned
	DetailReference  = "reference"      // the command that the place refers to
	DetailPath       = "path"           // []string: the part of its result
)

// Mode says how a request names the results that its commands use. The zero
// Mode is Names.
type Mode uint8

// The two modes.
const (
	Names    Mode = iota // by strings that equal the name of a command
	Explicit             // only by wire.Command.Refs
)

// Plan is a request that can be run: no name is ambiguous, no reference is
// unknown, and there is no cycle. Its fields are read-only, except that MaxValue
// may be set before the first Resolve. From then on a Plan is safe for
// concurrent use.
type Plan struct {
	// Steps has one entry for each command, in the order of declaration. All
	// indexes in this package are indexes of commands.
	Steps []Step
	// Levels is the number of levels: one more than the highest level.
	Levels int
	// Results are the commands whose results are answered: the commands that
	// no other command uses, and the commands that the request asks for.
	// Ascending, each once.
	Results []int
	// MaxValue bounds what Resolve builds for one step, in bytes: the arguments
	// that have results within them, taken together. 0 is no bound. Without a
	// bound, n commands that each use the result of the previous command twice
	// build a value of 2ⁿ bytes.
	MaxValue int
	// Absent reports whether a fallback stands for the result of a command. A part
	// that the fallback lacks is null. nil: there is none.
	Absent func(i int) bool

	cmds  []wire.Command
	mode  Mode
	roots []int
}

// Step is a command's place in the graph.
type Step struct {
	// Level is the length of the longest path from a command without inputs,
	// 0 for such a command itself.
	Level int
	// Inputs are the commands whose results this command waits for. Consumers
	// are the commands that wait for the result of this command. Both are
	// ascending, each command once.
	Inputs, Consumers []int
	// Places are where results go: positional arguments before keywords, and
	// within an argument in the order of the bytes. An input has no place if
	// the path into its result is deeper than any value.
	Places []Place
	// Key is the result, or the part of one, that is the key of the command; nil if
	// no result is. The command waits for it as for its other inputs.
	Key *Place
}

// Place is where a result goes within a command's arguments.
type Place struct {
	Arg   int    // index in Args, -1 for a keyword argument
	Kwarg string // key in Kwargs, where Arg is -1
	// Span is where the place is within the bytes of the argument. The zero
	// Span is the whole argument.
	Span codec.Span
	// Pointer is the RFC 6901 pointer that the request gave; it is "" in names
	// mode.
	Pointer string
	From    int      // the command whose result goes here
	Path    []string // the part of the result: object keys and array indexes; empty is all of it
}

// Whole reports whether the place is a whole argument.
func (pl *Place) Whole() bool { return pl.Span == codec.Span{} }

// New checks a request and orders its commands. The results of commands that no
// other command uses are answered; wanted names further commands whose results
// are answered.
//
// For a request that cannot be run, New returns a *[wire.Error] with code 1004,
// or with code 1011 above MaxReferences. Its message and details name the
// commands concerned. No command of such a request may run. New does not check
// that the arguments are well-formed.
//
// The Plan keeps cmds, which must not change any more.
func New(cmds []wire.Command, mode Mode, wanted []string) (*Plan, error) {
	return new(Plan).New(cmds, mode, wanted)
}

// New is the func New. The Plan of a single command takes the memory of p.
func (p *Plan) New(cmds []wire.Command, mode Mode, wanted []string) (*Plan, error) {
	if len(cmds) == 0 {
		return nil, wire.Errorf(wire.InvalidRequest, "the request has no commands; give at least one")
	}
	if p.single(cmds, mode, wanted) {
		return p, nil
	}
	names, err := indexNames(cmds)
	if err != nil {
		return nil, err
	}
	f := finder{cmds: cmds, names: names, steps: make([]Step, len(cmds)), usedBy: make([]int, len(cmds))}
	for i := range cmds {
		if err := f.command(i, mode); err != nil {
			return nil, err
		}
	}
	*p = Plan{Steps: f.steps, cmds: f.cmds, mode: mode}
	p.connect()
	if err := p.order(); err != nil {
		return nil, err
	}
	if err := p.choose(names, wanted); err != nil {
		return nil, err
	}
	return p, nil
}

// single plans the commonest request: one command that refers to nothing. It
// does not look at the arguments, because there is no other command that they
// could name. It reports false if New has to find out what is wrong.
func (p *Plan) single(cmds []wire.Command, mode Mode, wanted []string) bool {
	if len(cmds) != 1 || cmds[0].Name == "" || len(cmds[0].Refs) > 0 {
		return false
	}
	for _, name := range wanted {
		if name != cmds[0].Name {
			return false
		}
	}
	*p = Plan{}
	p.Steps, p.Levels, p.Results = oneStep[:], 1, oneRoot[:]
	p.cmds, p.mode, p.roots = cmds, mode, oneRoot[:]
	return true
}

// All plans that single returns share these arrays, which never change.
var (
	oneStep [1]Step
	oneRoot [1]int
)

// refuse returns the error of a request that cannot be run because of a command.
func refuse(command, format string, args ...any) *wire.Error {
	return wire.Errorf(wire.InvalidRequest, format, args...).With(wire.DetailCommand, command)
}

// list writes names for a message. It leaves out some of many names, so that the
// message stays readable: the details have all names.
func list(names []string, separator string) string {
	const most = 8
	var b strings.Builder
	for i, name := range names {
		if i == most {
			fmt.Fprintf(&b, "%s… (%d more)", separator, len(names)-most)
			break
		}
		if i > 0 {
			b.WriteString(separator)
		}
		b.WriteString(strconv.Quote(name))
	}
	return b.String()
}
