package dataflow

import (
	"github.com/mpreg/mpreg/codec"
	"github.com/mpreg/mpreg/internal/plan"
	"github.com/mpreg/mpreg/internal/wire"
)

// maxScans is the number of consumers up to which each scans a result for its own fields. More consumers share an index, or
// n references into a list of n elements would take quadratic time.
const maxScans = 4

func (t *Table) isIndexed(index int) bool { return len(t.job.Plan.Steps[index].Consumers) > maxScans }

// selects reports whether the table looks up the field that b refers to. The plan knows neither indexes nor defaults.
func (t *Table) selects(b *plan.Binding) bool {
	return len(b.Path) > 0 && (b.Default != nil || t.isIndexed(b.From))
}

// field returns the part that b refers to, of a result that is in this node's memory.
func (t *Table) field(b *plan.Binding) plan.Part {
	v := t.Value(b.From)
	if len(b.Path) > 0 && t.isIndexed(b.From) && plan.CanSplice(v.Codec()) {
		if part := plan.Select(t.indexOf(b.From, v), b.Path, b.Default); part.OK {
			return part
		}
	}
	return fieldOf(v, b.Path, b.Default)
}

// indexOf returns the shared index of v, which is the result of a command.
func (t *Table) indexOf(command int, v codec.Value) *codec.Index {
	t.mu.Lock()
	defer t.mu.Unlock()
	r := &t.records[command]
	if r.fields == nil {
		r.fields = codec.NewIndex(v)
	}
	return r.fields
}

// fieldOf returns the part of v at path, or d if v omits it. d may be nil.
func fieldOf(v codec.Value, path []string, d *wire.Default) plan.Part {
	if len(path) == 0 {
		return plan.Part{Value: v, OK: true}
	}
	if d != nil {
		if part := plan.Select(v, path, d); part.OK {
			return part
		}
	}
	return plan.Extract(v, [][]string{path})[0] // which also finds out why a part is missing
}
