package codec

import (
	"reflect"
	"runtime"
	"sync"
	"testing"
)

// A goroutine that finds a target in the cache may read all of its parts at once, as a view does.
func TestCachedTargetIsComplete(t *testing.T) {
	typ := reflect.TypeFor[[]int]()
	for range 50 {
		typ = reflect.SliceOf(typ)
	}
	for range 100 {
		var s targets
		var building sync.WaitGroup
		building.Go(func() { s.of(typ) })
		part, found := s.cache.Load(typ)
		for ; !found; part, found = s.cache.Load(typ) {
			runtime.Gosched()
		}
		for ; part.elem != nil; part = part.elem {
			if !part.container {
				t.Fatalf("the target of %v is incomplete", part.typ)
			}
		}
		building.Wait()
	}
}
