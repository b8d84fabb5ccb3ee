// Package typemap caches what is known about types. Every encoded or decoded value needs such a lookup, and
// a [sync.Map] spends most of its time on hashing and comparing the key as an interface.
package typemap

import (
	"reflect"
	"sync"
	"sync/atomic"
)

const slotBits = 10

// A Map maps types to values, which never change. The zero value is empty. It is safe for concurrent use.
type Map[V any] struct {
	all    sync.Map                                // reflect.Type → *entry[V]
	recent [1 << slotBits]atomic.Pointer[entry[V]] // by the address of the type
}

type entry[V any] struct {
	address uint64 // of the type; unique, because Map.all keeps the type alive
	value   V
}

// Load returns the value of t, and reports whether there is one. t must not be nil.
func (m *Map[V]) Load(t reflect.Type) (value V, ok bool) {
	const fibonacci = 0x9e3779b97f4a7c15
	address := addressOf(t)
	slot := &m.recent[address*fibonacci>>(64-slotBits)]
	if e := slot.Load(); e != nil && e.address == address {
		return e.value, true
	}
	found, _ := m.all.Load(t)
	e, ok := found.(*entry[V])
	if !ok {
		return value, false
	}
	slot.Store(e)
	return e.value, true
}

// Add sets the value of t, unless it has one.
func (m *Map[V]) Add(t reflect.Type, value V) { m.all.LoadOrStore(t, &entry[V]{addressOf(t), value}) }

func addressOf(t reflect.Type) uint64 { return uint64(reflect.ValueOf(t).Pointer()) }
