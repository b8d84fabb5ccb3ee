package main

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"

	"github.com/mpreg/mpreg/internal/registry/contract" //nolint:depguard // shares its rules with Def.Check
)

// A baseline is the saved description that mpreg check compares with a cluster, by function name.
// Its file is a JSON list of entries, so the output of mpreg describe -o json is also valid.
type baseline map[string][]*entry

// entry is a saved registration.
type entry struct {
	contract.Description
	Resources []string `json:"resources,omitempty"` // of the node; calls may request them as locs

	contract *contract.Contract
}

// formatBaseline returns the file for the given registrations. Replicas share an entry, and the
// order does not depend on the nodes.
func formatBaseline(reports []contract.Report) ([]byte, error) {
	type encoded struct {
		*entry
		data json.RawMessage
	}
	var list []encoded
	for _, r := range reports {
		for _, d := range r.Descriptions {
			e := &entry{Description: d, Resources: slices.Sorted(slices.Values(r.Resources))}
			var data bytes.Buffer
			if err := encoder(&data).Encode(e); err != nil {
				return nil, err
			}
			list = append(list, encoded{e, data.Bytes()})
		}
	}
	slices.SortFunc(list, func(a, b encoded) int {
		return cmp.Or(cmp.Compare(a.Name, b.Name), slices.Compare(a.Locs, b.Locs), bytes.Compare(a.data, b.data))
	})
	var entries []*entry
	for _, e := range slices.CompactFunc(list, func(a, b encoded) bool { return bytes.Equal(a.data, b.data) }) {
		entries = append(entries, e.entry)
	}
	var file bytes.Buffer
	out := encoder(&file)
	out.SetIndent("", "  ")
	err := out.Encode(entries)
	return file.Bytes(), err
}

// parseBaseline reads one or more lists of entries, so that several descriptions can be appended to
// one file.
func parseBaseline(data []byte) (baseline, error) {
	b := make(baseline)
	for in := json.NewDecoder(bytes.NewReader(data)); ; {
		var list []entry
		err := in.Decode(&list)
		if errors.Is(err, io.EOF) {
			break
		}
		if mismatch, ok := errors.AsType[*json.UnmarshalTypeError](err); ok {
			return nil, fmt.Errorf("not a list of function descriptions: unexpected %s near byte %d", mismatch.Value, mismatch.Offset)
		}
		if err != nil {
			return nil, fmt.Errorf("invalid JSON: %w", err)
		}
		for i, e := range list {
			if e.Name == "" || e.Params == nil || e.Result == nil {
				return nil, fmt.Errorf(`entry %d is not a function description: it needs "name", "params" and "result"`, i+1)
			}
			if e.contract, err = contract.FromDescription(&e.Description); err != nil {
				return nil, fmt.Errorf("function %q: %w", e.Name, err)
			}
			slices.Sort(e.Locs)
			b[e.Name] = append(b[e.Name], &e)
		}
	}
	if len(b) == 0 {
		return nil, errors.New("the file describes no functions")
	}
	return b, nil
}

// provider is a running registration.
type provider struct {
	*contract.Member
	contract.Registration
	description *contract.Description // nil if the node did not respond
}

// serves reports whether calls that request locs can reach p.
func (p *provider) serves(locs []string) bool { return contract.Matches(p.Locs, p.Resources, locs) }

// compare returns the breaking changes in a cluster, each once with the nodes that have it.
func (b baseline) compare(reports []contract.Report) []problem {
	providers := make(map[string][]*provider)
	for _, r := range reports {
		for i, f := range r.Functions {
			p := &provider{Member: r.Member, Registration: f}
			if i < len(r.Descriptions) {
				p.description = &r.Descriptions[i]
			}
			providers[f.Name] = append(providers[f.Name], p)
		}
	}
	var list []problem
	index := make(map[string]int) // in list, by the text without the nodes
	for _, name := range slices.Sorted(maps.Keys(b)) {
		for _, p := range compareFunction(b[name], providers[name]) {
			nodes := p.Nodes
			p.Nodes = nil
			i, seen := index[p.String()]
			if !seen {
				i, list = len(list), append(list, p)
				index[p.String()] = i
			}
			list[i].Nodes = slices.Compact(slices.Sorted(slices.Values(append(list[i].Nodes, nodes...))))
		}
	}
	return list
}

// compareFunction checks that each entry of one function still has a provider, and that each
// provider suits the callers that can reach it.
func compareFunction(entries []*entry, providers []*provider) []problem {
	if len(providers) == 0 {
		return []problem{{Function: entries[0].Name, Message: "no node provides the function"}}
	}
	var list []problem
	for _, e := range entries {
		locs := slices.Compact(slices.Sorted(slices.Values(slices.Concat(e.Locs, e.Resources))))
		serving := slices.DeleteFunc(slices.Clone(providers), func(p *provider) bool { return !p.serves(locs) })
		if len(serving) == 0 {
			list = append(list, problem{Function: e.Name, Locs: locs, Message: "no node provides the function with these locs"})
		}
		if !slices.ContainsFunc(serving, func(p *provider) bool { return slices.Equal(p.Locs, e.Locs) }) {
			for _, p := range serving { // they have taken over its calls
				list = append(list, p.compare(withLocs(entries, e.Locs))...)
			}
		}
	}
	for _, p := range providers {
		list = append(list, p.compare(p.predecessors(entries, providers))...)
	}
	return list
}

func withLocs(entries []*entry, locs []string) []*entry {
	return slices.DeleteFunc(slices.Clone(entries), func(e *entry) bool { return !slices.Equal(e.Locs, locs) })
}

// predecessors returns the entries with the locs of p. If p is new, it returns the most specific
// ones whose calls can now reach it. A node prefers its registration with the fewest locs.
func (p *provider) predecessors(entries []*entry, providers []*provider) []*entry {
	if same := withLocs(entries, p.Locs); len(same) > 0 {
		return same
	}
	var best *entry
	for _, e := range entries {
		preferred := func(other *provider) bool {
			return other.ID == p.ID && len(other.Locs) < len(p.Locs) && other.serves(e.Locs)
		}
		if p.serves(e.Locs) && !slices.ContainsFunc(providers, preferred) && (best == nil || len(e.Locs) > len(best.Locs)) {
			best = e
		}
	}
	if best == nil {
		return nil
	}
	return withLocs(entries, best.Locs)
}

// compare checks p against entries that have the same locs. If their nodes differed when they were
// saved, callers had to suit all of them, so it is enough to match one.
func (p *provider) compare(entries []*entry) []problem {
	if p.description == nil {
		return nil // reported as unchecked
	}
	var fewest []contract.Difference
	for i, e := range entries {
		if differences := e.contract.Compare(p.description); i == 0 || len(differences) < len(fewest) {
			fewest = differences
		}
	}
	var list []problem
	for _, d := range fewest {
		list = append(list, problem{p.Registration.Name, p.Locs, []string{p.Member.Name}, d.Field, d.Problem})
	}
	return list
}
