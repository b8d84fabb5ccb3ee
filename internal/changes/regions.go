package changes

import (
	"cmp"
	"errors"
	"reflect"
	"slices"
	"sync"

	"github.com/mpreg/mpreg/codec"
)

// Regions finds memory that occurs twice in the arguments of a call. The provider would get two copies of it, so the method
// would miss its own changes, and those of one copy would overwrite those of the other.
type Regions struct {
	list    []region
	checkAt int  // the length at which list is checked early, because values that share their parts can have countless paths
	overlap bool // once it is set, nothing more is visited
}

type region struct{ start, end uintptr }

var regionLists = sync.Pool{New: func() any { return new(Regions) }}

const maxPooledRegions = 1 << 10

// NewRegions returns an empty set. The caller must call Finish.
func NewRegions() *Regions {
	r, _ := regionLists.Get().(*Regions)
	*r = Regions{list: r.list[:0], checkAt: maxPooledRegions}
	return r
}

// Add adds the targets of the pointers, slices and maps in v.
func (r *Regions) Add(p *Plan, v reflect.Value) { r.visit(p, v, 2*codec.MaxDepth) }

var errShared = errors.New("a pointer, slice or map occurs twice in the arguments that the method may change, so one change " +
	"would overwrite another; pass a copy, or mark the parameter //mpreggen:readonly")

// Finish returns an error if any regions overlap. r must not be used afterwards.
func (r *Regions) Finish() error {
	r.check()
	overlap := r.overlap
	if cap(r.list) <= maxPooledRegions {
		regionLists.Put(r)
	}
	if overlap {
		return errShared
	}
	return nil
}

func (r *Regions) check() {
	slices.SortFunc(r.list, func(a, b region) int { return cmp.Compare(a.start, b.start) })
	for i := 1; i < len(r.list) && !r.overlap; i++ {
		r.overlap = r.list[i].start < r.list[i-1].end
	}
}

func (r *Regions) add(v reflect.Value, size uintptr) {
	if size == 0 { // such values may have the same address by chance
		return
	}
	if r.list = append(r.list, region{v.Pointer(), v.Pointer() + size}); len(r.list) == r.checkAt {
		r.check()
		r.checkAt *= 4
	}
}

// visit stops at a depth at which the value cannot be encoded anyway.
func (r *Regions) visit(p *Plan, v reflect.Value, depthLeft int) {
	switch {
	case !p.shared, p.form == encodedForm, r.overlap, depthLeft == 0:
	case p.form == structForm:
		for i := range p.fields {
			if f := &p.fields[i]; f.plan.shared {
				r.visit(f.plan, f.of(v), depthLeft)
			}
		}
	case p.form == arrayForm:
		r.visitElements(p, v, depthLeft)
	case v.IsNil():
	case p.form == anyForm:
		if container := containerPlan(v.Elem()); container != nil {
			r.visit(container, v.Elem(), depthLeft)
		}
	case p.form == pointerForm:
		r.add(v, p.elem.typ.Size())
		r.visit(p.elem, v.Elem(), depthLeft-1)
	case p.form == sliceForm:
		r.add(v, uintptr(v.Len())*p.elem.typ.Size())
		r.visitElements(p, v, depthLeft)
	default:
		r.add(v, 1)
		for entry := v.MapRange(); p.elem.shared && entry.Next(); {
			r.visit(p.elem, entry.Value(), depthLeft-1)
		}
	}
}

func (r *Regions) visitElements(p *Plan, v reflect.Value, depthLeft int) {
	for i := 0; p.elem.shared && i < v.Len(); i++ {
		r.visit(p.elem, v.Index(i), depthLeft-1)
	}
}
