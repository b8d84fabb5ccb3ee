package baseline

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"slices"

	"github.com/mpreg/mpreg/cmd/mpreg/internal/screen"
	"github.com/mpreg/mpreg/internal/registry/contract" //nolint:depguard // shares its rules with Def.Check
)

// A Baseline is the saved description that mpreg check compares with a cluster, by function name.
// Its file is a JSON list of entries, so the output of mpreg describe -o json is also valid.
type Baseline map[string][]*entry

// entry is a saved registration.
type entry struct {
	contract.Description
	Resources []string `json:"resources,omitempty"` // of the node; calls may request them as locs

	contract *contract.Contract
}

// Format returns the file for the given registrations. Replicas share an entry, and the
// order does not depend on the nodes.
func Format(ctx context.Context, reports []contract.Report) ([]byte, error) {
	var file bytes.Buffer
	out := screen.Encoder(&file)
	out.SetIndent("  ", "  ")
	file.WriteString("[")
	for i, e := range distinctEntries(reports) {
		if ctx.Err() != nil {
			return nil, context.Cause(ctx)
		}
		if i > 0 {
			file.WriteString(",")
		}
		file.WriteString("\n  ")
		if err := out.Encode(e); err != nil {
			return nil, err
		}
		file.Truncate(file.Len() - len("\n"))
	}
	file.WriteString("\n]\n")
	return file.Bytes(), nil
}

// distinctEntries returns the entries for the given registrations, sorted by name, locs and text.
func distinctEntries(reports []contract.Report) []*entry {
	var list []*entry
	for _, r := range reports {
		resources := slices.Sorted(slices.Values(r.Resources))
		for _, d := range r.Descriptions {
			list = append(list, &entry{Description: d, Resources: resources})
		}
	}
	type variant struct {
		typ       contract.Type
		resources string
	}
	var cache contract.Cache
	texts := make(map[variant][]byte)
	text := func(e entry) []byte { // without name and locs, so that shards share it
		key := variant{cache.TypeOf(&e.Description), contract.LocsKey(e.Resources)}
		if texts[key] == nil {
			e.Name, e.Locs = "", nil
			var data bytes.Buffer
			_ = screen.Encoder(&data).Encode(e) // Format reports the error
			texts[key] = data.Bytes()
		}
		return texts[key]
	}
	compare := func(a, b *entry) int {
		if order := cmp.Or(cmp.Compare(a.Name, b.Name), slices.Compare(a.Locs, b.Locs)); order != 0 {
			return order
		}
		return bytes.Compare(text(*a), text(*b))
	}
	slices.SortFunc(list, compare)
	return slices.CompactFunc(list, func(a, b *entry) bool { return compare(a, b) == 0 })
}

// Parse reads one or more lists of entries, so that several descriptions can be appended to
// one file.
func Parse(ctx context.Context, data []byte) (Baseline, error) {
	b := make(Baseline)
	var cache contract.Cache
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
			if ctx.Err() != nil {
				return nil, context.Cause(ctx)
			}
			if e.Name == "" || e.Params == nil || e.Result == nil {
				return nil, fmt.Errorf(`entry %d is not a function description: it needs "name", "params" and "result"`, i+1)
			}
			if e.contract, err = cache.FromDescription(&e.Description); err != nil {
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

// UseBinary makes b stand for callers that use the binary protobuf codec.
func (b Baseline) UseBinary() {
	for _, entries := range b {
		for _, e := range entries {
			e.contract.UseBinary()
		}
	}
}
