package dataflow

import (
	"github.com/mpreg/mpreg/codec"
	"github.com/mpreg/mpreg/internal/plan"
	"github.com/mpreg/mpreg/internal/wire"
)

// maxScans is the largest number of consumers for which each consumer scans an encoded result for the fields that it
// needs. A result with more consumers gets an index, which they share. Otherwise n references into a list of n items
// would take quadratic time.
const maxScans = 4

// isIndexed reports whether the consumers of a command share an index of the command's result.
func (t *Table) isIndexed(index int) bool { return len(t.job.Plan.Steps[index].Consumers) > maxScans }

// resolvesField reports whether the table, instead of the plan, must look up the field that b refers to. The plan can
// only scan a result: it neither uses an index nor applies the default for an omitted field.
func (t *Table) resolvesField(b *plan.Binding) bool {
	return len(b.Path) > 0 && (b.Default != nil || t.isIndexed(b.From))
}

// field returns the part of a result that b refers to. The result must be in this node's memory. If the index does not
// yield the part, field falls back on a scan, which also finds the reason.
func (t *Table) field(b *plan.Binding) plan.Part {
	v := t.Value(b.From)
	useIndex := len(b.Path) > 0 && t.isIndexed(b.From) && plan.CanSplice(v.Codec())
	if useIndex {
		if part := plan.Select(t.indexOf(b.From, v), b.Path, b.Default); part.OK {
			return part
		}
	}
	return fieldOf(v, b.Path, b.Default)
}

// indexOf returns the shared index of v, the result of the given command. The first use creates the index.
func (t *Table) indexOf(command int, v codec.Value) *codec.Index {
	t.mu.Lock()
	defer t.mu.Unlock()
	r := &t.records[command]
	if r.fields == nil {
		r.fields = codec.NewIndex(v)
	}
	return r.fields
}

// fieldOf scans v for the part at path. If v omits the part, the default d applies. d may be nil.
func fieldOf(v codec.Value, path []string, d *wire.Default) plan.Part {
	if len(path) == 0 {
		return plan.Part{Value: v, OK: true}
	}
	if d != nil {
		if part := plan.Select(v, path, d); part.OK {
			return part
		}
	}
	return plan.Extract(v, [][]string{path})[0] // unlike Select, Extract reports why a part is missing
}
