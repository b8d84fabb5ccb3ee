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

	"github.com/mpreg/mpreg/internal/registry/contract"
	"github.com/mpreg/mpreg/internal/schemadefs"
)

// A Baseline is the saved description that mpreg check compares with a cluster.
type Baseline struct {
	Functions map[string][]*entry // by name
	errors    []savedError
}

// A document is the content of a file. It may also be only a list of entries, as mpreg describe -o json prints one.
type document[D any] struct {
	Functions []*entry         `json:"functions"`
	Errors    []contract.Error `json:"errors,omitempty"`
	Defs      D                `json:"$defs,omitempty"`
}

// entry is a saved registration.
type entry struct {
	contract.Description
	Resources []string `json:"resources,omitempty"` // of the node; calls may request them as locs

	contract *contract.Contract
}

// Format returns the file for the given registrations. Replicas share an entry, and the
// order does not depend on the nodes.
func Format(ctx context.Context, reports []contract.Report) ([]byte, error) {
	doc := document[map[string]json.RawMessage]{Functions: distinctEntries(reports)}
	doc.Errors, _ = errorsIn(reports)
	var table schemadefs.Table
	for _, e := range doc.Functions {
		if ctx.Err() != nil {
			return nil, context.Cause(ctx)
		}
		e.AddTo(&table)
	}
	for i := range doc.Errors {
		table.Add(&doc.Errors[i].Data, false)
	}
	doc.Defs = table.Finish()
	var file bytes.Buffer
	out := json.NewEncoder(&file)
	out.SetEscapeHTML(false)
	out.SetIndent("", "  ")
	err := out.Encode(doc)
	return file.Bytes(), err
}

// distinctEntries returns the entries for the given registrations, sorted by name, locs and text.
func distinctEntries(reports []contract.Report) []*entry {
	var list []*entry
	for _, r := range reports {
		resources := slices.Sorted(slices.Values(r.Resources))
		for _, d := range r.Descriptions {
			d.Errors = nil // the file lists them once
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
			texts[key], _ = json.Marshal(e) // Format reports the error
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

// Parse reads one or more documents, so that several descriptions can be appended to one file.
func Parse(ctx context.Context, data []byte) (*Baseline, error) {
	b := &Baseline{Functions: make(map[string][]*entry)}
	for in := json.NewDecoder(bytes.NewReader(data)); ; {
		var doc document[contract.Defs]
		var dst any = &doc.Functions
		if bytes.HasPrefix(bytes.TrimSpace(data[in.InputOffset():]), []byte("{")) {
			dst = &doc
		}
		err := in.Decode(dst)
		if errors.Is(err, io.EOF) {
			break
		}
		if mismatch, ok := errors.AsType[*json.UnmarshalTypeError](err); ok {
			return nil, fmt.Errorf("not a description of functions: unexpected %s near byte %d", mismatch.Value, mismatch.Offset)
		}
		if err != nil {
			return nil, fmt.Errorf("invalid JSON: %w", err)
		}
		if dst == &doc && doc.Functions == nil {
			return nil, errors.New(`not a description of functions: the object has no "functions"`)
		}
		if err := b.add(ctx, &doc); err != nil {
			return nil, err
		}
	}
	if len(b.Functions) == 0 {
		return nil, errors.New("the file describes no functions")
	}
	return b, nil
}

func (b *Baseline) add(ctx context.Context, doc *document[contract.Defs]) (err error) {
	var cache contract.Cache
	for i, e := range doc.Functions {
		if ctx.Err() != nil {
			return context.Cause(ctx)
		}
		if e == nil || e.Name == "" || e.Params == nil || e.Result == nil {
			return fmt.Errorf(`entry %d is not a function description: it needs "name", "params" and "result"`, i+1)
		}
		if e.contract, err = cache.FromDescription(&e.Description, doc.Defs); err != nil {
			return fmt.Errorf("function %q: %w", e.Name, err)
		}
		slices.Sort(e.Locs)
		b.Functions[e.Name] = append(b.Functions[e.Name], e)
	}
	for _, e := range doc.Errors {
		data, err := contract.FromDescription(&contract.Description{Result: e.Data, Extension: detailed}, doc.Defs)
		if err != nil {
			return fmt.Errorf("error %d: %w", e.Code, err)
		}
		b.errors = append(b.errors, savedError{identity(e), data})
	}
	return nil
}

// UseBinary makes b stand for callers that all use the binary protobuf codec.
func (b *Baseline) UseBinary() {
	for _, entries := range b.Functions {
		for _, e := range entries {
			e.contract.UseBinary()
		}
	}
}
