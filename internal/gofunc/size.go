package gofunc

import (
	"reflect"

	"github.com/mpreg/mpreg/codec"
)

// maxSizeDepth limits the levels that estimateSize visits, and so its cost for any value.
const maxSizeDepth = 6

// estimateSize guesses the encoded size of v in constant time, from the first element of each list.
func estimateSize(v reflect.Value, depth int) (size int64) {
	if depth == 0 {
		return 1
	}
	switch v.Kind() {
	case reflect.String:
		size = int64(v.Len())
	case reflect.Slice, reflect.Array:
		if v.Len() > 0 {
			size = int64(v.Len()) * estimateSize(v.Index(0), depth-1)
		}
	case reflect.Map:
		size = int64(v.Len()) // reading an entry would allocate
	case reflect.Pointer, reflect.Interface:
		size = estimateSize(v.Elem(), depth-1)
	case reflect.Struct:
		for i := range v.NumField() { //nolint:modernize // Fields builds a StructField for each, on the path of every call
			if field := v.Field(i); field.CanInterface() || v.Type() == reflect.TypeFor[codec.Value]() {
				size += estimateSize(field, depth-1)
			}
		}
	}
	return min(max(size, 1), 1<<30)
}
