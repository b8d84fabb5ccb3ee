package route

import (
	"fmt"
	"slices"
	"testing"

	"github.com/mpreg/mpreg/internal/wire"
)

// TestWaitersWakeSelectively: an offer of one function does not wake the calls that
// wait for another. If it did, each change would cost a search for every call that
// waits in vain.
func TestWaitersWakeSelectively(t *testing.T) {
	for _, row := range []struct {
		name   string
		notify func(a *Waiters)
		want   []string
	}{
		{"one function", func(a *Waiters) { a.wake("f") }, []string{"f"}},
		{"a catalog", func(a *Waiters) { a.wakeNode(catalogOf(nil, wire.Offer{Name: "f"}, wire.Offer{Name: "g"})) }, []string{"f", "g", "node"}},
		{"a node that offers nothing", func(a *Waiters) { a.wakeNode(catalogOf(nil)) }, []string{"node"}},
		{"no node", func(a *Waiters) { a.wakeNode(nil) }, nil},
		{"a function for which no call waits", func(a *Waiters) { a.wake("x") }, nil},
		{"all", func(a *Waiters) { a.wakeAll() }, []string{"f", "g", "h", "node"}},
	} {
		var a Waiters
		changes := map[string]<-chan struct{}{}
		for _, function := range []string{"f", "g", "h", "node"} {
			a.Add(function, function == "node")
			changes[function] = a.Next(function)
		}
		row.notify(&a)
		var woken []string
		for function, change := range changes {
			select {
			case <-change:
				woken = append(woken, function)
			default:
			}
		}
		slices.Sort(woken)
		if !slices.Equal(woken, row.want) {
			t.Errorf("%s: woke %q, want %q", row.name, woken, row.want)
		}
	}
}

// TestWaitersRetainNothing: nothing is left of a function for which no call waits any
// more, whether it was offered or not. A call that still waits is woken.
func TestWaitersRetainNothing(t *testing.T) {
	var a Waiters
	for i := range 100 {
		function := fmt.Sprint("unheard-of-", i)
		a.Add(function, false)
		a.Next(function)
		a.Remove(function, false)
	}
	a.Add("f", false)
	a.Add("f", false)
	a.Remove("f", false)
	if len(a.byFunction) != 1 {
		t.Errorf("one call waits, and %d functions are kept", len(a.byFunction))
	}
	change := a.Next("f")
	a.wake("f")
	select {
	case <-change:
	default:
		t.Error("when one has left, the other is not woken")
	}
	a.wake("f") // no call has asked for this change
	if a.Next("f") == change {
		t.Error("the next change is the one before")
	}
	a.Remove("f", false)
	if len(a.byFunction) != 0 || a.waiting.Load() != 0 {
		t.Errorf("no call waits, and %d functions are kept", len(a.byFunction))
	}
}
