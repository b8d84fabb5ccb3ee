package mpregprom

import (
	"maps"
	"slices"
	"sync"
	"sync/atomic"
)

// first is a map of limited size: the first keys get their own values, and all later keys share
// other. It is safe for concurrent use, and locks only to insert.
type first[K comparable, V any] struct {
	most  int
	other V

	adding sync.Mutex
	values atomic.Pointer[map[K]V] // copy on write
}

// known returns the keys that have their own values. The map must not be modified.
func (f *first[K, V]) known() map[K]V {
	if values := f.values.Load(); values != nil {
		return *values
	}
	return nil
}

// get returns the value for key. If key is new and the map is not full, fresh creates it.
func (f *first[K, V]) get(key K, fresh func() V) V {
	values := f.known()
	if v, found := values[key]; found {
		return v
	}
	if len(values) >= f.most {
		return f.other
	}
	f.adding.Lock()
	defer f.adding.Unlock()
	values = f.known()
	if v, found := values[key]; found {
		return v
	}
	if len(values) >= f.most {
		return f.other
	}
	more := make(map[K]V, len(values)+1)
	maps.Copy(more, values)
	more[key] = fresh()
	f.values.Store(&more)
	return more[key]
}

// all returns all values except other.
func (f *first[K, V]) all() []V { return slices.Collect(maps.Values(f.known())) }
