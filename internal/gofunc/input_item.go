package gofunc

import (
	"reflect"

	"github.com/mpreg/mpreg/codec"
	"github.com/mpreg/mpreg/internal/bulk"
	"github.com/mpreg/mpreg/internal/hook/mirrorhook"
	"github.com/mpreg/mpreg/internal/rpcerr"
	"github.com/mpreg/mpreg/internal/wire/chunk"
)

// An itemDecoder decodes the items of an input stream, one at a time.
type itemDecoder struct {
	stream *inputStream
	item   reflect.Value // points to the current item
	arrays arrayMeter

	// own is the item for a method, whose mirror is item. Its View is nil if there is no such second variable.
	own mirrorhook.Viewed
}

func (s *inputStream) newDecoder() *itemDecoder {
	d := &itemDecoder{stream: s, item: reflect.New(s.f.input.item), arrays: arrayMeter{budget: s.arrays}}
	if m := s.f.method; m != nil {
		if view := m.Params[s.f.input.index].Plan.Item().View(); view != nil && view.Original != view.Mirror {
			d.own = mirrorhook.Viewed{View: view, Value: reflect.New(view.Original).Elem()}
		}
	}
	return d
}

// current returns the variable that the function gets its items from.
func (d *itemDecoder) current() reflect.Value {
	if d.own.View != nil {
		return d.own.Value
	}
	return d.item.Elem()
}

// next returns the next item, which is valid until release.
func (d *itemDecoder) next() (reflect.Value, error) {
	err := d.stream.next(d.decode)
	return d.current(), err
}

func (d *itemDecoder) decode(v codec.Value) (err error) {
	if f := d.stream.f; d.own.View != nil && f.viewOf(f.input.index) != nil && d.arrays.decodeViewed(v, &d.own) {
		err = f.validateItem(d.own.Value.Addr())
	} else if err = f.decodeItem(v, d.item, &d.arrays); err == nil && d.own.View != nil {
		err = d.own.View.FromMirror(d.own.Value, d.item.Elem())
	}
	if err == nil && len(v.Bytes()) > bulk.Small && DecodesPrivately(v, d.item.Interface()) {
		chunk.Recycle(d.stream.source)
	}
	return err
}

// release drops the current item, so that decoding the next one shares no memory with it.
func (d *itemDecoder) release() {
	d.arrays.release()
	exposed := d.stream.f.input.exposed
	if item := Renew(d.item.Elem(), exposed); exposed {
		d.item = item.Addr()
	}
	if d.own.View != nil {
		d.own.With(Renew(d.own.Value, exposed))
	}
}

// decodeItem decodes and validates an item of the input stream into the variable that dst points to.
func (f *Func) decodeItem(v codec.Value, dst reflect.Value, arrays *arrayMeter) error {
	target := dst
	if item := dst.Elem(); item.Kind() == reflect.Pointer && !item.IsNil() { // supplied by a dynamic function
		if v.IsNull() {
			item.SetZero()
		} else {
			target = item
		}
	}
	if err := arrays.decode(v, target.Interface()); err != nil {
		if arrays.err != nil {
			return budgetError{rpcerr.From(arrays.err)}
		}
		return err
	}
	if err := f.replaceNilRequest(dst.Elem()); err != nil {
		return err
	}
	return f.validateItem(dst)
}
