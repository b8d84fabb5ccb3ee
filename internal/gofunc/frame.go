package gofunc

import (
	"context"
	"reflect"
	"slices"

	"github.com/mpreg/mpreg/internal/hook/mirrorhook"
)

// frame holds the arguments of one call. Frames are pooled, yet a function may retain its
// arguments: decoding into a zeroed frame allocates new memory, and the call copies the rest. A
// parameter whose address was exposed is replaced instead of reused.
type frame struct {
	args   []reflect.Value // settable, one per parameter
	ptrs   []any           // pointers to params, for decoding
	params []reflect.Value // args without the context
	ctx    *context.Context
	arrays arrayMeter
	method *MirroredCall // nil unless the function is a [Mirrored]
}

func (f *Func) newFrame() *frame {
	fr := &frame{}
	if f.takesContext {
		ctx := reflect.New(contextType)
		fr.ctx, _ = reflect.TypeAssert[*context.Context](ctx)
		fr.args = append(fr.args, ctx.Elem())
	}
	for i, p := range f.params {
		if f.takesInputAt(i) {
			p = f.inputType()
		}
		ptr := reflect.New(p)
		fr.args = append(fr.args, ptr.Elem())
		fr.ptrs = append(fr.ptrs, ptr.Interface())
	}
	fr.params = fr.args[len(fr.args)-len(f.params):]
	if f.method != nil {
		fr.method = f.newMirroredCall(fr)
	}
	return fr
}

func (f *Func) release(fr *frame) {
	for _, i := range f.exposed {
		ptr := reflect.New(f.params[i])
		fr.params[i] = ptr.Elem()
		fr.ptrs[i] = ptr.Interface()
	}
	for _, arg := range fr.args {
		arg.SetZero()
	}
	if fr.method != nil {
		for i := range f.params {
			f.resetArgument(fr.method, i, slices.Contains(f.exposed, i))
		}
		fr.method.viewed = mirrorhook.Viewed{}
	}
	fr.arrays.release()
	fr.arrays.budget = nil
	f.frames.Put(fr)
}
