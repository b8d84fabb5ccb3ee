package graphtest

import (
	"errors"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/mpregtest"
)

func TestAfterIsExplainedAndValidated(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		client, _ := boxOffice(t)
		r := mpreg.NewRequest()
		booked := book.Add(r, 3)
		list := mine.Add(r).After(booked, booked)
		placements, err := client.Explain(t.Context(), r)
		if err != nil || !slices.Equal(placements[1].After, []string{"book"}) {
			t.Errorf("Explain = %+v, %v; want mine after book", placements, err)
		}
		booked.After(list)
		if _, err := client.Do(t.Context(), r); !errors.Is(err, mpreg.InvalidRequest) || !strings.Contains(err.Error(), "cycle") {
			t.Errorf("got %v, want a cycle", err)
		}
		other := mpreg.NewRequest()
		book.Add(other, 3).After(booked)
		if _, err := client.Do(t.Context(), other); !errors.Is(err, mpreg.InvalidRequest) {
			t.Errorf("a command of another request: got %v, want invalid_request", err)
		}
	})
}

// TestPredecessorIsNotRecomputed loses a snapshot after the write that had to follow it. A new one would contain the write.
func TestPredecessorIsNotRecomputed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := mpregtest.NewCluster(t, 3)
		var holder atomic.Int32
		for _, i := range []int32{1, 2} {
			c.Node(int(i)).Server().MustRegister("snapshot", mpreg.Func(func() []byte { holder.Store(i); return make([]byte, 1<<20) }, mpreg.Idempotent()))
		}
		c.Node(0).Server().MustRegister("write", func() { c.Node(int(holder.Load())).Kill() })
		c.Node(0).Server().MustRegister("archive", func([]byte) {})
		c.WaitConverged()
		r := mpreg.NewRequest()
		snapshot := r.Add("snapshot")
		r.Add("archive", snapshot).After(r.Add("write").After(snapshot))
		_, err := c.Node(0).Client().Do(t.Context(), r)
		if !errors.Is(err, mpreg.Unavailable) || !strings.Contains(err.Error(), "other commands of the request may have run") {
			t.Errorf("got %v, want unavailable, and a text that mentions the other commands", err)
		}
	})
}
