package typemap_test

import (
	"reflect"
	"sync"
	"testing"

	"github.com/mpreg/mpreg/internal/typemap"
)

// TestTypesKeepTheirValues uses so many types that they have to share slots.
func TestTypesKeepTheirValues(t *testing.T) {
	types := make([]reflect.Type, 5000)
	for i := range types {
		types[i] = reflect.ArrayOf(i, reflect.TypeFor[byte]())
	}
	var m typemap.Map[int]
	for i, typ := range types {
		if got, ok := m.Load(typ); ok {
			t.Fatalf("%v has the value %d before it was added", typ, got)
		}
		m.Add(typ, i)
		m.Add(typ, -1)
	}
	var readers sync.WaitGroup
	for range 4 {
		readers.Go(func() {
			for i, typ := range types {
				if got, ok := m.Load(typ); !ok || got != i {
					t.Errorf("%v has the value %d, %v; want %d", typ, got, ok, i)
				}
			}
		})
	}
	readers.Wait()
}
