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

func TestGraphNilNeverBecomesZero(t *testing.T) {
	node := mpregtest.NewCluster(t, 1).Node(0)
	node.Server().MustRegister("last", func() resultPage { return resultPage{} })
	node.Server().MustRegister("query", func(*pageQuery) int { t.Error("the query ran"); return 0 })
	for name, add := range map[string]func(*mpreg.Request, *mpreg.Ref){
		"Put": func(r *mpreg.Request, next *mpreg.Ref) {
			cursorOfQuery.Add(r, pageQuery{Cursor: 7}).Put("cursor", next)
		},
		"keyword": func(r *mpreg.Request, next *mpreg.Ref) { cursorOfQuery.Add(r, mpreg.Kwargs{"cursor": next}) },
	} {
		r := mpreg.NewRequest()
		add(r, lastPage.Add(r).Field("next"))
		_, err := node.Client().Do(t.Context(), r)
		testkit.WantError(t, name, err, mpreg.InvalidArgument, mpreg.ExecutedNo)
	}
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
