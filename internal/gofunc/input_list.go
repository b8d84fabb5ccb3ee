package gofunc

import (
	"context"
	"io"
	"reflect"

	"github.com/mpreg/mpreg/codec"
	"github.com/mpreg/mpreg/internal/wire"
)

// split returns the items of a list. An io.Reader also accepts a single byte string.
func (p *inputParam) split(arg codec.Value) (listSource, error) {
	switch {
	case !wire.IsBuiltin(arg.Codec()):
		return p.splitCustom(arg)
	case arg.IsNull():
		return nil, nil
	case p.typ == readerType && isByteString(arg):
		return listSource{arg}, nil
	}
	var items []codec.Value
	err := arg.DecodeArgument(&items)
	return items, err
}

// isByteString reports whether v decodes into a []byte. It avoids copying a large one to find out.
func isByteString(v codec.Value) bool {
	_, ok := ByteString(v)
	return ok || v.DecodeArgument(new([]byte)) == nil
}

// splitCustom is split for an application's codec, which cannot leave the items of a list encoded.
func (p *inputParam) splitCustom(arg codec.Value) (listSource, error) {
	if p.typ == readerType {
		var data []byte
		if arg.DecodeArgument(&data) == nil {
			return listSource{decodedValue(reflect.ValueOf(data))}, nil
		}
	}
	list := reflect.New(reflect.SliceOf(p.item))
	if err := arg.DecodeArgument(list.Interface()); err != nil && !arg.IsNull() {
		return nil, err
	}
	items := make(listSource, list.Elem().Len())
	for i := range items {
		items[i] = decodedValue(list.Elem().Index(i))
	}
	return items, nil
}

// decoded is the codec of an item that has been decoded with its list, and holds the item.
type decoded struct{ item reflect.Value }

func decodedValue(item reflect.Value) codec.Value { return codec.Raw(decoded{item}, nil) }

// Name implements [codec.Codec].
func (decoded) Name() string { return "decoded" }

// Append implements [codec.Codec]. Its result differs from the empty data of an item, which is thus never null.
func (decoded) Append(dst []byte, _ any) ([]byte, error) { return append(dst, 0), nil }

// Decode implements [codec.Codec]. dst must point to the item's type.
func (d decoded) Decode(_ []byte, dst any) error {
	reflect.ValueOf(dst).Elem().Set(d.item)
	return nil
}

// listSource is the [wire.Source] of a list.
type listSource []codec.Value

// Next implements [wire.Source].
func (l *listSource) Next(context.Context) (codec.Value, error) {
	if len(*l) == 0 {
		return codec.Value{}, io.EOF
	}
	item := (*l)[0]
	*l = (*l)[1:]
	return item, nil
}
