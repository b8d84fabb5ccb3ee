package doctest_test

import (
	"context"
	"testing"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/internal/testkit"
	"github.com/mpreg/mpreg/mpregtest"
)

// These tests back the notes on pointers in docs/guides/call-graphs.md.

type pageQuery struct {
	Cursor int `json:"cursor"`
}

type resultPage struct {
	Next *int `json:"next"`
}

const (
	lastPage      mpreg.Def[func(context.Context) (resultPage, error)]      = "last"
	cursorOfQuery mpreg.Def[func(context.Context, *pageQuery) (int, error)] = "query"
)

// wantCursors sends r, and compares the results of its commands with want.
func wantCursors(t *testing.T, r *mpreg.Request, want map[*mpreg.Command]int) {
	t.Helper()
	node := mpregtest.NewCluster(t, 1).Node(0)
	node.Server().MustRegister("last", func() resultPage { return resultPage{} })
	node.Server().MustRegister("query", func(q *pageQuery) int { return q.Cursor })
	resp, err := node.Client().Do(t.Context(), r)
	testkit.Must(t, err)
	for command, cursor := range want {
		got, err := mpreg.Get[int](resp, command)
		if got != cursor || err != nil {
			t.Errorf("got the cursor %d, %v; want %d", got, err, cursor)
		}
	}
}

func TestGraphNilBecomesZero(t *testing.T) {
	r := mpreg.NewRequest()
	next := lastPage.Add(r).Field("next")
	put := cursorOfQuery.Add(r, pageQuery{Cursor: 7}).Put("cursor", next)
	passed := cursorOfQuery.Add(r, mpreg.Kwargs{"cursor": next})
	wantCursors(t, r, map[*mpreg.Command]int{put: 0, passed: 0})
}

func TestGraphReadsPointersAtDo(t *testing.T) {
	r := mpreg.NewRequest()
	query := pageQuery{Cursor: 1}
	byPointer := cursorOfQuery.Add(r, &query)
	byValue := cursorOfQuery.Add(r, query)
	byName := r.Add("query", &query)
	query.Cursor = 2
	wantCursors(t, r, map[*mpreg.Command]int{byPointer: 2, byValue: 1, byName: 2})
}
