package plan

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/mpreg/mpreg/codec"
	"github.com/mpreg/mpreg/internal/wire"
)

// maxPathBytes limits the path of a reference. The wire format has the same limit for
// pointers, because error messages quote both.
const maxPathBytes = 4096

// parsedRef is a binding whose span is not yet known. inner is its path within the
// argument.
type parsedRef struct {
	Binding
	inner []string
}

// compare orders references by argument, positional first, then by path, with a parent
// before its children.
func (t *parsedRef) compare(u *parsedRef) int {
	return cmp.Or(
		cmp.Compare(uint(t.Arg), uint(u.Arg)), // -1 comes last
		strings.Compare(t.Kwarg, u.Kwarg),
		slices.Compare(t.inner, u.inner))
}

// collectExplicit collects the references of command i in explicit mode.
func (c *collector) collectExplicit(i int) error {
	cmd := &c.cmds[i]
	if len(cmd.Refs) == 0 {
		return nil
	}
	var few [4]parsedRef
	refs := slices.Grow(few[:0], len(cmd.Refs))
	for n := range cmd.Refs {
		t, err := c.parseRef(i, &cmd.Refs[n])
		if err != nil {
			return err
		}
		if t.Pointer == wire.KeyPath {
			c.steps[i].Key = new(t.Binding)
			continue
		}
		if wire.IsLocPath(t.Pointer) {
			c.steps[i].Checks = append(c.steps[i].Checks, Check{Binding: new(t.Binding), IsLoc: true, LocPrefix: t.Kwarg})
			continue
		}
		refs = append(refs, t)
	}
	slices.SortFunc(refs, func(t, u parsedRef) int { return t.compare(&u) })
	for len(refs) > 0 {
		n := 1
		for n < len(refs) && refs[n].sameArgument(&refs[0].Binding) {
			// A parent sorts directly before one of its descendants, so comparing
			// neighbors detects any overlap.
			if a, b := &refs[n-1], &refs[n]; hasPrefix(b.inner, a.inner) {
				return invalidRequest(cmd.Name, "command %q: references at %s and %s overlap; remove one of them",
					cmd.Name, a.Pointer, b.Pointer).WithDetail(detailPlace, b.Pointer)
			}
			n++
		}
		if err := c.bind(i, refs[:n]); err != nil {
			return err
		}
		refs = refs[n:]
	}
	return nil
}

func isTooLong(path []string) bool {
	size := len(path)
	for _, step := range path {
		size += len(step)
	}
	return size > maxPathBytes || len(path) > codec.MaxDepth
}

func hasPrefix(path, outer []string) bool {
	return len(path) >= len(outer) && slices.Equal(path[:len(outer)], outer)
}

// parseRef validates one reference of command i without reading the argument's contents.
func (c *collector) parseRef(i int, ref *wire.Ref) (parsedRef, error) {
	cmd, pointer := &c.cmds[i], ref.Pointer
	bad := func(format string, args ...any) (parsedRef, error) {
		return parsedRef{}, invalidRequest(cmd.Name, "command %q, reference at %q: %s", cmd.Name, pointer, fmt.Sprintf(format, args...)).
			WithDetail(detailPlace, pointer)
	}
	from, ok := c.names.find(ref.Command)
	switch {
	case !ok:
		return parsedRef{}, invalidRequest(cmd.Name, "command %q, reference at %q: the request has no command %q",
			cmd.Name, pointer, ref.Command).WithDetail(detailPlace, pointer).WithDetail(detailReference, ref.Command)
	case from == i:
		return bad("a command cannot refer to its own result")
	case isTooLong(ref.Path):
		return bad("result path exceeds %d bytes or %d segments", maxPathBytes, codec.MaxDepth)
	}
	if pointer == wire.KeyPath {
		return parsedRef{Binding: Binding{Pointer: pointer, From: from, Path: ref.Path}}, c.addInput(i, from, 1+len(ref.Path))
	}
	t := parsedRef{Binding: Binding{Arg: -1, Pointer: pointer, From: from, Path: ref.Path}}
	if index, ok := strings.CutPrefix(pointer, "/args/"); ok { // most references are a whole argument
		if t.Arg, ok = parseIndex(index); ok && t.Arg < len(cmd.Args) {
			return t, c.addInput(i, from, 1+len(ref.Path))
		}
	}
	tokens, err := ParsePointer(pointer)
	if err != nil {
		return bad("%v", err)
	}
	if wire.IsLocPath(pointer) {
		if len(tokens) > 2 || len(tokens) == 2 && (tokens[1] == "" || strings.Contains(tokens[1], "=")) {
			return bad(`a loc from a result needs the pointer /at/KEY, with a key such as region and no "=", or else /at`)
		}
		if len(tokens) == 2 {
			t.Kwarg = tokens[1] + "="
		}
		return t, c.addInput(i, from, 1+len(ref.Path))
	}
	if t.Arg, t.Kwarg, err = findArgument(cmd, tokens); err != nil {
		return bad("%v", err)
	}
	t.inner = tokens[2:]
	if err := c.addInput(i, from, 1+len(ref.Path)+len(t.inner)); err != nil {
		return parsedRef{}, err
	}
	return t, nil
}

// findArgument returns the argument of cmd that the pointer tokens select.
func findArgument(cmd *wire.Command, tokens []string) (arg int, kwarg string, err error) {
	if len(tokens) < 2 || tokens[0] != "args" && tokens[0] != "kwargs" {
		return 0, "", errors.New("pointer must start with /args/INDEX or /kwargs/KEY, or be /key or /at/KEY")
	}
	if tokens[0] == "kwargs" {
		if _, ok := cmd.Kwargs[tokens[1]]; !ok {
			return 0, "", fmt.Errorf("the command has no keyword argument %q", tokens[1])
		}
		return -1, tokens[1], nil
	}
	arg, ok := parseIndex(tokens[1])
	if !ok {
		return 0, "", fmt.Errorf("invalid index %q: use decimal digits without leading zeros", tokens[1])
	}
	if arg >= len(cmd.Args) {
		return 0, "", fmt.Errorf("index out of range for %d arguments (indexes start at 0)", len(cmd.Args))
	}
	return arg, "", nil
}

// bind locates refs, which all point into one argument of command i, and records their
// bindings in byte order.
func (c *collector) bind(i int, refs []parsedRef) error {
	if len(refs) == 1 && len(refs[0].inner) == 0 {
		c.bindings = append(c.bindings, refs[0].Binding)
		return nil
	}
	v, err := c.spliceable(i, &refs[0])
	if err != nil {
		return err
	}
	paths := make([][]string, len(refs))
	for n := range refs {
		paths[n] = refs[n].inner
	}
	first := len(c.bindings)
	for n, span := range Locate(v, paths) {
		b := refs[n].Binding
		if span == (codec.Span{}) {
			return invalidRequest(c.cmds[i].Name, "command %q, reference at %q: path does not exist in the argument; add a null placeholder there",
				c.cmds[i].Name, b.Pointer).WithDetail(detailPlace, b.Pointer)
		}
		b.Span = span
		c.bindings = append(c.bindings, b)
	}
	slices.SortFunc(c.bindings[first:], func(a, b Binding) int { return cmp.Compare(a.Span.Start, b.Span.Start) })
	return nil
}

// spliceable returns the argument of command i that t points into, in a codec that
// supports splicing. Only JSON and CBOR guarantee that a value can be replaced in
// isolation, so the plan stores any other argument as a CBOR copy.
func (c *collector) spliceable(i int, t *parsedRef) (codec.Value, error) {
	v := t.argument(c.cmds[i].Args, c.cmds[i].Kwargs)
	if walkable(v) {
		return v, nil
	}
	converted, err := v.In(codec.CBOR{})
	if err != nil {
		return codec.Value{}, invalidRequest(c.cmds[i].Name, "command %q, reference at %q: cannot decode the argument: %v",
			c.cmds[i].Name, t.Pointer, err).WithDetail(detailPlace, t.Pointer)
	}
	if !c.cloned {
		c.cmds, c.cloned = slices.Clone(c.cmds), true
	}
	cmd := &c.cmds[i]
	if t.Arg >= 0 {
		cmd.Args = slices.Clone(cmd.Args)
		cmd.Args[t.Arg] = converted
	} else {
		cmd.Kwargs = maps.Clone(cmd.Kwargs)
		cmd.Kwargs[t.Kwarg] = converted
	}
	return converted, nil
}
