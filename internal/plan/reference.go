package plan

import (
	"bytes"
	"maps"
	"slices"
	"strings"

	"github.com/mpreg/mpreg/codec"
	"github.com/mpreg/mpreg/internal/rpcerr"
	"github.com/mpreg/mpreg/internal/wire"
)

// collector collects the references of a request, one command at a time.
type collector struct {
	cmds   []wire.Command
	cloned bool // cmds is a copy, no longer the caller's slice
	names  nameIndex
	steps  []Step
	// usedBy[j] is one more than the index of the last command seen to use command j. It
	// deduplicates inputs.
	usedBy []int
	// All steps share two backing arrays, which saves two allocations per command.
	// Earlier steps keep the old array when one grows, which at most doubles the memory.
	inputs   []int
	bindings []Binding
	count    int // checked against maxReferences
}

// collect collects the references of command i.
func (c *collector) collect(i int, mode Mode) error {
	inputs, bindings := len(c.inputs), len(c.bindings)
	var err error
	switch {
	case mode == Explicit:
		err = c.collectExplicit(i)
	case len(c.cmds[i].Refs) > 0:
		err = invalidRequest(c.cmds[i].Name,
			`command %q has "refs", which requires "refs":"explicit" in the request; that makes every string a literal, `+
				`so also replace each reference by name with an entry in "refs"`,
			c.cmds[i].Name)
	default:
		err = c.collectNamed(i)
	}
	if err != nil {
		return err
	}
	step := &c.steps[i]
	step.Bindings = c.bindings[bindings:len(c.bindings):len(c.bindings)]
	step.Inputs = c.inputs[inputs:len(c.inputs):len(c.inputs)]
	slices.Sort(step.Inputs)
	if !c.cmds[i].Options.HasGraphOptions() {
		return nil
	}
	return c.collectOptions(i, mode)
}

// collectOptions applies the options of command i that concern its references and its place in the graph.
func (c *collector) collectOptions(i int, mode Mode) error {
	step := &c.steps[i]
	byPointer := make(map[string]*Binding, len(step.Bindings)+1)
	for n := range step.Bindings {
		byPointer[step.Bindings[n].Pointer] = &step.Bindings[n]
	}
	if err := c.collectNotNull(i, byPointer); err != nil {
		return err
	}
	for _, check := range step.Checks {
		byPointer[check.Pointer] = check.Binding
	}
	byPointer[wire.KeyPath] = step.Key
	if err := c.collectFanOut(i, mode, byPointer); err != nil {
		return err
	}
	if err := c.collectItemPaths(i, byPointer); err != nil {
		return err
	}
	byPointer[wire.ListPath] = step.List
	cmd := &c.cmds[i]
	for pointer, d := range cmd.Options.Defaults {
		b := byPointer[pointer]
		if b == nil {
			return invalidRequest(cmd.Name, `command %q: "defaults" has %q, which is not a key of its "refs"`, cmd.Name, pointer).
				WithDetail(detailPlace, pointer)
		}
		b.Default = &d
	}
	return c.collectOrder(i)
}

// collectNotNull records which arguments of command i must not get null.
func (c *collector) collectNotNull(i int, byPointer map[string]*Binding) error {
	cmd := &c.cmds[i]
	entries := slices.Clone(cmd.Options.NotNull)
	slices.Sort(entries)
	for _, entry := range slices.Compact(entries) {
		pointer, depth := entry, 0
		for byPointer[pointer] == nil && strings.HasSuffix(pointer, "/*") {
			pointer, depth = strings.TrimSuffix(pointer, "/*"), depth+1
		}
		if byPointer[pointer] == nil || depth > maxNotNullDepth {
			return invalidRequest(cmd.Name, `command %q: "not_null" has %q, which is not an argument in its "refs"`, cmd.Name, entry).
				WithDetail(detailPlace, entry)
		}
		c.steps[i].Checks = append(c.steps[i].Checks, Check{Binding: byPointer[pointer], Depth: depth})
	}
	return nil
}

// maxNotNullDepth limits how often one part of a result is decoded to look for null.
const maxNotNullDepth = 32

// collectNamed collects the references of command i in names mode.
func (c *collector) collectNamed(i int) error {
	cmd := &c.cmds[i]
	for arg, v := range cmd.Args {
		if err := c.scan(i, Binding{Arg: arg}, v); err != nil {
			return err
		}
	}
	if len(cmd.Kwargs) == 0 {
		return nil
	}
	for _, key := range slices.Sorted(maps.Keys(cmd.Kwargs)) {
		if err := c.scan(i, Binding{Arg: -1, Kwarg: key}, cmd.Kwargs[key]); err != nil {
			return err
		}
	}
	return nil
}

// scan collects the references in v, the argument of command i identified by at.
func (c *collector) scan(i int, at Binding, v codec.Value) error {
	data := v.Bytes()
	if v.Codec().Name() != (codec.JSON{}).Name() || bytes.IndexByte(data, '"') < 0 {
		return nil
	}
	for span, s := range (codec.JSON{}).Strings(data) {
		from, length := c.names.match(s)
		if from < 0 || from == i {
			continue
		}
		b := at
		b.From = from
		if !blank(data[:span.Start]) || !blank(data[span.End:]) {
			b.Span = span
		}
		if length < len(s) {
			path := s[length+1:]
			if strings.Count(path, ".") >= codec.MaxDepth {
				// No value is this deep, so the string is a literal. Like any nonexistent
				// path, it still adds a dependency.
				if err := c.addInput(i, from, 1); err != nil {
					return err
				}
				continue
			}
			b.Path = strings.Split(path, ".")
		}
		if err := c.addInput(i, from, 1+len(b.Path)); err != nil {
			return err
		}
		c.bindings = append(c.bindings, b)
	}
	return nil
}

// addInput records that command i depends on command from, and charges weight against
// maxReferences.
func (c *collector) addInput(i, from, weight int) error {
	if c.usedBy[from] != i+1 {
		c.usedBy[from] = i + 1
		c.inputs = append(c.inputs, from)
	}
	return c.charge(i, weight)
}

// charge counts some references and path segments of command i against maxReferences.
func (c *collector) charge(i, weight int) error {
	if c.count += weight; c.count > maxReferences {
		return rpcerr.New(rpcerr.ResourceExhausted, rpcerr.ExecutedMaybe,
			"command %q: request exceeds the limit of %d references and path segments; split the request",
			c.cmds[i].Name, maxReferences).
			WithCommand(c.cmds[i].Name).
			WithDetail(rpcerr.DetailLimit, "references").WithDetail(rpcerr.DetailMax, int64(maxReferences))
	}
	return nil
}

// blank reports whether b contains only JSON whitespace.
func blank(b []byte) bool { return len(bytes.TrimLeft(b, " \t\r\n")) == 0 }
