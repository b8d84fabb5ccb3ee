package codec

import (
	"encoding/json"
	"errors"
	"reflect"
	"time"

	"github.com/fxamacker/cbor/v2"

	"github.com/mpreg/mpreg/internal/bulk"
	"github.com/mpreg/mpreg/internal/jsontext"
)

// decoder reads one value of JSON or CBOR into Go variables. The same code reads both,
// so that a value means the same in both. The data must have been checked before: it is
// one well-formed value within the limits.
type decoder struct {
	data   []byte
	inCBOR bool
	need   need
	hops   int // pointers on the way, which end nowhere if the destination is cyclic
	spared int // values that were passed over after an error
}

// need says which objects must have a key that is a field of the struct they are read into.
type need uint8

const (
	needNone     need = iota
	needResult        // those of a struct that has a field without omitempty and omitzero
	needArgument      // all objects
)

// decodeInto decodes data, which is checked, into the variable that dst points to.
func decodeInto(data []byte, start int, dst reflect.Value, inCBOR bool, need need) error {
	d := decoder{data: data, inCBOR: inCBOR, need: need}
	_, err := d.value(d.targets().of(dst.Type().Elem()), start, dst.Elem())
	return err
}

func (d *decoder) targets() *targets { return targetsOf(d.inCBOR) }

func targetsOf(inCBOR bool) *targets {
	if inCBOR {
		return &cborTargets
	}
	return &jsonTargets
}

// skip returns the index behind the item at i.
func (d *decoder) skip(i int) int {
	if d.inCBOR {
		return skipCBOR(d.data, i, MaxDepth)
	}
	return jsontext.SkipValue(d.data, i, MaxDepth)
}

// value reads the item at i into v, which has the type of t. It returns the index behind
// the item.
func (d *decoder) value(t *target, i int, v reflect.Value) (int, error) {
	switch t.form {
	case formValue:
		end := d.skip(i)
		var c Codec = JSON{}
		if d.inCBOR {
			c = CBOR{}
		}
		*v.Addr().Interface().(*Value) = Value{c, bulk.Clone(d.data[i:end])} //nolint:forcetypeassert // as the form says
		return end, nil
	case formAny:
		return d.any(t, i, v)
	case formInterface:
		return d.held(t, i, v)
	case formPointer:
		return d.pointer(t, i, v)
	case formJSON, formCBOR, formLibrary:
		return d.own(t, i, v)
	case formSealed:
		return d.sealed(t, i, v)
	}
	it := d.item(i)
	switch {
	case it.kind == itemNull:
		if t.form == formSlice || t.form == formMap {
			v.SetZero()
		}
		return it.end, nil // null leaves other values as they are
	case t.form == formStruct && it.kind == itemMap:
		return d.fields(t, it, v)
	case t.list != nil && it.kind == itemList:
		return d.listed(t, it, v)
	case t.form == formMap && it.kind == itemMap:
		return d.mapping(t, it, v)
	case t.form == formSlice && it.kind == itemList:
		return d.slice(t, it, v)
	case t.form == formArray && it.kind == itemList:
		return d.array(t, it, v)
	}
	if !d.scalar(t, &it, v) {
		return 0, d.misfit(t, &it)
	}
	return it.end, it.err
}

// any reads an item into an any. In JSON, a pointer that the any holds stays, and the
// item is decoded into what it points to, as with encoding/json.
func (d *decoder) any(t *target, i int, v reflect.Value) (int, error) {
	if !d.inCBOR && !v.IsNil() && v.Elem().Kind() == reflect.Pointer && !v.Elem().IsNil() {
		return d.held(t, i, v)
	}
	x, end, err := d.tree(i)
	switch {
	case err != nil:
		return 0, err
	case x == nil:
		v.SetZero()
	default:
		v.Set(reflect.ValueOf(x))
	}
	return end, nil
}

// tree decodes an item into the types of the package documentation.
func (d *decoder) tree(i int) (x any, end int, err error) {
	if d.inCBOR {
		p := cborParser{data: d.data}
		x, end = p.value(i)
		return x, end, p.err
	}
	p := jsonParser{data: d.data}
	x, end = p.value(i, MaxDepth)
	return x, end, p.err
}

// held reads an item into the variable that the pointer in an interface points to.
// Without a pointer only null fits, and text fits an error.
func (d *decoder) held(t *target, i int, v reflect.Value) (int, error) {
	it := d.item(i)
	switch held := v.Elem(); {
	case it.kind == itemNull:
		v.SetZero()
		return it.end, nil
	case held.Kind() == reflect.Pointer && !held.IsNil():
		return d.pointer(d.targets().of(held.Type()), i, held)
	case it.kind == itemText && t.typ == errorType:
		v.Set(reflect.ValueOf(errors.New(it.text(d.data))))
		return it.end, nil
	}
	return 0, d.misfit(t, &it)
}

var errorType = reflect.TypeFor[error]()

func (d *decoder) pointer(t *target, i int, v reflect.Value) (int, error) {
	if it := d.item(i); it.kind == itemNull && v.CanSet() {
		v.SetZero()
		return it.end, nil
	}
	if d.hops++; d.hops > maxHops {
		return 0, errCyclic
	}
	if v.IsNil() {
		v.Set(reflect.New(t.typ.Elem()))
	}
	end, err := d.value(t.elem, i, v.Elem())
	d.hops--
	return end, err
}

// own reads an item with a method of the type, or with the library.
func (d *decoder) own(t *target, i int, v reflect.Value) (int, error) {
	end := d.skip(i)
	if err := d.callOwn(t, d.data[i:end:end], v.Addr().Interface()); err != nil {
		return 0, d.ownError(t, i, err)
	}
	return end, nil
}

func (d *decoder) callOwn(t *target, part []byte, dst any) error {
	if t.form == formLibrary {
		if err := cborReader.Unmarshal(part, dst); err != nil {
			return err
		}
		return cborDecoded.settle(reflect.ValueOf(dst), 0, settleCBOR)
	}
	if u, ok := dst.(cbor.Unmarshaler); ok && t.form == formCBOR {
		return u.UnmarshalCBOR(part)
	}
	if d.inCBOR {
		in, err := Raw(CBOR{}, part).In(JSON{})
		if err != nil {
			return err
		}
		part = in.data
	}
	return dst.(json.Unmarshaler).UnmarshalJSON(part) //nolint:forcetypeassert // as the form says
}

// ownError is the error of a type's own method. A method that decodes a part with
// encoding/json says what is wrong in the words of Go.
func (d *decoder) ownError(t *target, i int, err error) error {
	if wrong, ok := err.(*json.UnmarshalTypeError); ok && wrong.Field == "" { //nolint:errorlint // a wrapped one says more
		it := d.item(i)
		m := d.misfit(t, &it)
		m.want = wants(d.targets().of(wrong.Type))
		return m
	}
	it := d.item(i)
	return d.refused(&it, err)
}

// refused is the error of a method that was given an item. A type that holds a time has
// an error with Go's layout of times, which says nothing to callers in other languages.
func (d *decoder) refused(it *item, err error) *misfit {
	m := &misfit{err: err}
	if _, ok := errors.AsType[*time.ParseError](err); ok && it.kind == itemText {
		m.says = wrongTime(it.text(d.data))
	}
	return m
}
