package gofunc

import (
	"errors"
	"fmt"
	"io"
	"reflect"

	"github.com/mpreg/mpreg/codec"
	"github.com/mpreg/mpreg/internal/rpcerr"
	"github.com/mpreg/mpreg/internal/traits"
	"github.com/mpreg/mpreg/internal/wire"
)

var (
	readerType = reflect.TypeFor[io.Reader]()
	bytesType  = reflect.TypeFor[[]byte]()
)

// inputParam is a parameter that takes an input stream. Func.params has a slice of its items in its place,
// because it also accepts a list, and is checked and described like one.
type inputParam struct {
	index int          // the position in Func.params
	typ   reflect.Type // io.Reader, or the shape of an iter.Seq2[item, error]
	item  reflect.Type

	exposed bool // application code may see the address of a decoded item
}

// inputItem returns the item type if a parameter of type t takes an input stream.
func inputItem(t reflect.Type) (item reflect.Type, ok bool) {
	if t == readerType {
		return bytesType, true
	}
	return streamItem(t)
}

// addInput records that the next parameter, of type t, takes an input stream.
func (f *Func) addInput(t, item reflect.Type) error {
	if f.input != nil {
		return errors.New("a function can take only one input stream")
	}
	f.input = &inputParam{index: len(f.params), typ: t, item: item, exposed: ExposesAddress(item)}
	return nil
}

// takesInputAt reports whether parameter i takes an input stream.
func (f *Func) takesInputAt(i int) bool { return f.input != nil && f.input.index == i }

// TakesInput reports whether the function has a parameter for an input stream.
func (f *Func) TakesInput() bool { return f.input != nil }

func (p *inputParam) String() string {
	if p.typ == readerType {
		return readerType.String()
	}
	return "iter.Seq2[" + typeName(p.item) + ", error]"
}

// checkInputPosition rejects an input stream that is passed for any other parameter. One of type Value
// would otherwise accept the placeholder.
func (f *Func) checkInputPosition(args []codec.Value) error {
	for i := range args {
		if wire.InputOf(args[i]) != nil && !f.takesInputAt(i) {
			e := invalidArgument("args[%d] is an input stream, but the function takes none there; signature is %s", i, f)
			e.Details["argument"] = int64(i)
			return e
		}
	}
	return nil
}

// inputType returns the type in which the function gets its input stream.
func (f *Func) inputType() reflect.Type {
	if f.dynamic != nil && f.input.typ != readerType {
		return pullType
	}
	return f.input.typ
}

// readerHint replaces the decoding error of a value that is not bytes, which would speak of lists and base64.
const readerHint = "want bytes, not text or another value; stream them with mpreg.Input in Go or --input in mpreg call, " +
	"or pass a []byte (base64 in JSON)"

// argumentError reports an argument that is neither a stream nor a list.
func (p *inputParam) argumentError(err error) error {
	if p.typ == readerType {
		err = &mismatchError{readerHint, err}
	} else {
		err = describeMismatch(err)
	}
	e := invalidArgument("cannot decode args[%d] as %s: %w", p.index, p, err)
	e.Details["argument"] = int64(p.index)
	e.Details[rpcerr.DetailUndecodable] = undecodablePath(err)
	return e
}

// inputHint explains why a parameter of type t, which is not supported, cannot take an input stream.
func inputHint(t reflect.Type) error {
	if t.Kind() == reflect.Interface && t != readerType && t.Implements(readerType) {
		return fmt.Errorf("unsupported type %s: to receive a stream of bytes, declare the parameter as io.Reader", t)
	}
	if (t.Kind() == reflect.Func || t.Kind() == reflect.Chan) && t.CanSeq() && !traits.DecodesItself(t) {
		return fmt.Errorf("unsupported type %s: to receive a stream, declare the parameter as iter.Seq2[T, error]", t)
	}
	return nil
}
