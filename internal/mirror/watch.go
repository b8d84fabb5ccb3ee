package mirror

import "reflect"

// A Watch finds the changes that a method makes to an argument. It compares the argument with the mirror that it was made from.
type Watch struct {
	plan          *Plan
	value, mirror reflect.Value

	// marks record what the mirror cannot: which memory the argument referred to. There is one for each pointer, slice and
	// map, and for each shared value that may encode itself, in the order of a depth-first traversal.
	marks []mark
}

// A mark records the earlier state of a part of an argument.
type mark struct {
	// state is a pointer, the address of a slice's first element, a *mapState or an encoding. It keeps the memory alive, so that
	// a new value cannot get the same address. It is nil for a nil reference, and for an empty slice.
	state any

	end int // the index of the first mark that is not within this part
}

// A mapState is the state of a map, whose entries have no order.
type mapState struct {
	entries reflect.Value
	marks   map[any]int // the index of the first mark of each element, by its key
}

// Watch is like [Plan.FromMirror], but also starts to watch dst. m must not change.
func (p *Plan) Watch(dst, m reflect.Value) (Watch, error) {
	if err := p.convert(dst, m, conversion{unshared: true}); err != nil {
		return Watch{}, err
	}
	const usualMarks = 8
	w := Watch{plan: p, value: dst, mirror: m, marks: make([]mark, 0, usualMarks)}
	w.record(p, dst)
	return w, nil
}

// AppendChanges appends the paths of the changes so far, each with the given first step.
func (w *Watch) AppendChanges(paths []Path, first string) []Path {
	const usualDepth = 8
	d := differ{marks: w.marks, paths: paths, steps: make([]step, 0, usualDepth)}
	d.descend(step{name: first}, w.plan, w.value, w.mirror)
	return d.paths
}

// record appends the marks of v.
func (w *Watch) record(p *Plan, v reflect.Value) {
	switch {
	case !p.shared:
	case p.form == boxedForm:
		w.record(p.elem, v)
	case p.form == structForm && p.carrier == 0:
		w.recordFields(p, v)
	case p.form == arrayForm:
		w.recordElements(p, v)
	case p.form == anyForm:
		if container := containerPlan(v.Elem()); container != nil {
			w.record(container, v.Elem())
		}
	default:
		i := len(w.marks)
		w.marks = append(w.marks, mark{})
		state := w.recordContent(p, v)
		w.marks[i] = mark{state: state, end: len(w.marks)}
	}
}

// recordContent appends the marks within v, which has a mark itself, and returns the state for that.
func (w *Watch) recordContent(p *Plan, v reflect.Value) (state any) {
	switch {
	case p.form == encodedForm, p.form == binaryForm:
		encoding, _ := p.encode(v)
		return encoding
	case p.form == structForm: // its mark lets the differ skip those of its fields
		w.recordFields(p, v)
		return nil
	case v.IsNil():
	case p.form == pointerForm:
		w.record(p.elem, v.Elem())
	case p.form == sliceForm:
		w.recordElements(p, v)
	default:
		return w.recordEntries(p, v)
	}
	return targetOf(v)
}

// targetOf returns a pointer to what a pointer or slice refers to, or nil if that is nothing.
func targetOf(v reflect.Value) any {
	switch {
	case v.IsNil():
		return nil
	case v.Kind() == reflect.Pointer:
		return v.Interface()
	case v.Len() == 0:
		return nil
	}
	return v.Index(0).Addr().Interface()
}

func (w *Watch) recordFields(p *Plan, v reflect.Value) {
	for i := range p.fields {
		if f := &p.fields[i]; f.plan.shared {
			w.record(f.plan, v.Field(f.index))
		}
	}
}

func (w *Watch) recordElements(p *Plan, v reflect.Value) {
	if p.elem.shared {
		for i := range v.Len() {
			w.record(p.elem, v.Index(i))
		}
	}
}

func (w *Watch) recordEntries(p *Plan, v reflect.Value) *mapState {
	state := &mapState{entries: reflect.ValueOf(v.Interface())}
	if p.elem.shared {
		state.marks = make(map[any]int, v.Len())
		for key, elem := range v.Seq2() {
			state.marks[key.Interface()] = len(w.marks)
			w.record(p.elem, elem)
		}
	}
	return state
}
