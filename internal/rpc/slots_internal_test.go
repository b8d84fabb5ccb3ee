package rpc

import (
	"errors"
	"slices"
	"sync"
	"testing"

	"github.com/google/go-cmp/cmp"
	"pgregory.net/rapid"

	"github.com/mpreg/mpreg/internal/link"
)

// TestSlotsModel compares a slotTable with a map whose IDs are never reused.
func TestSlotsModel(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		limit := rapid.IntRange(1, 8).Draw(t, "limit")
		slots := newSlotTable[int](limit)
		live := map[uint64]int{}
		issued := []uint64{0}
		count := 0
		t.Repeat(map[string]func(*rapid.T){
			"put": func(t *rapid.T) {
				count++
				id, err := slots.put(count)
				if len(live) == limit {
					if !errors.Is(err, errSlotsFull) {
						t.Fatalf("put into %d of %d: %v", len(live), limit, err)
					}
					return
				}
				if err != nil || slices.Contains(issued, id) {
					t.Fatalf("put: id %d, %v; issued before: %v", id, err, issued)
				}
				live[id] = count
				issued = append(issued, id)
			},
			"take": func(t *rapid.T) {
				id := rapid.OneOf(rapid.SampledFrom(issued), rapid.Uint64()).Draw(t, "id")
				want, there := live[id]
				got, ok := slots.take(id)
				if got != want || ok != there {
					t.Fatalf("take(%d) = %d, %t, want %d, %t", id, got, ok, want, there)
				}
				delete(live, id)
			},
			"get": func(t *rapid.T) {
				id := rapid.OneOf(rapid.SampledFrom(issued), rapid.Uint64()).Draw(t, "id")
				want, there := live[id]
				if got, ok := slots.get(id); got != want || ok != there {
					t.Fatalf("get(%d) = %d, %t, want %d, %t", id, got, ok, want, there)
				}
			},
			"": func(t *rapid.T) {
				if n := slots.len(); n != len(live) {
					t.Fatalf("len() = %d, want %d", n, len(live))
				}
			},
		})
		var want []int
		for _, v := range live {
			want = append(want, v)
		}
		got := slots.close()
		slices.Sort(want)
		slices.Sort(got)
		if diff := cmp.Diff(want, got); diff != "" {
			t.Fatalf("close: want -, got +:\n%s", diff)
		}
		if _, err := slots.put(1); !errors.Is(err, link.ErrClosed) {
			t.Fatalf("put after close: %v", err)
		}
		for _, id := range issued {
			if _, ok := slots.get(id); ok {
				t.Fatalf("get(%d) after close", id)
			}
			if _, ok := slots.take(id); ok {
				t.Fatalf("take(%d) after close", id)
			}
		}
		if n := slots.len(); n != 0 {
			t.Fatalf("len() = %d after close", n)
		}
	})
}

func TestSlotsConcurrently(t *testing.T) {
	const callers, each = 16, 2000
	slots := newSlotTable[int](callers)
	var group sync.WaitGroup
	for c := range callers {
		group.Go(func() {
			for i := range each {
				want := c*each + i
				id, err := slots.put(want)
				if err != nil {
					t.Error(err)
					return
				}
				if got, ok := slots.get(id); !ok || got != want {
					t.Errorf("get(%d) = %d, %t, want %d", id, got, ok, want)
				}
				if got, ok := slots.take(id); !ok || got != want {
					t.Errorf("take(%d) = %d, %t, want %d", id, got, ok, want)
				}
			}
		})
	}
	group.Wait()
	if n := slots.len(); n != 0 {
		t.Errorf("%d are left", n)
	}
}

func BenchmarkSlots(b *testing.B) {
	b.ReportAllocs()
	slots := newSlotTable[*int](0)
	v := new(int)
	for range 64 {
		if _, err := slots.put(v); err != nil {
			b.Fatal(err)
		}
	}
	for b.Loop() {
		id, err := slots.put(v)
		if err != nil {
			b.Fatal(err)
		}
		slots.take(id)
	}
}
