package graphtest

import (
	"context"
	"errors"
	"iter"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/mpregtest"
)

type (
	showID  int64
	booking struct {
		ID    int       `json:"id,omitempty"`
		Show  showID    `json:"show_id"`
		Seats []int     `json:"seats,omitempty"`
		When  time.Time `json:"when,omitzero"`
	}
	show struct {
		ID showID `json:"id"`
	}
)

const (
	book    mpreg.Def[func(context.Context, showID) (booking, error)]                = "book"
	mine    mpreg.Def[func(context.Context) ([]*booking, error)]                     = "mine"
	mail    mpreg.Def[func(context.Context, booking) error]                          = "mail"
	getShow mpreg.Def[func(context.Context, showID) (*show, error)]                  = "show"
	seatsOf mpreg.Def[func(context.Context, show, int) ([]int, error)]               = "seats"
	count   mpreg.Def[func(context.Context, ...booking) (int, error)]                = "count"
	merge   mpreg.Def[func(context.Context, iter.Seq2[booking, error]) (int, error)] = "merge"
	feed    mpreg.Def[func(context.Context) (iter.Seq2[booking, error], error)]      = "feed"
)

// boxOffice serves the definitions, and counts the calls that arrive.
func boxOffice(t *testing.T) (*mpreg.Client, *atomic.Int64) {
	t.Helper()
	calls := new(atomic.Int64)
	counting := mpreg.WithAuthorizer(func(context.Context, *mpreg.Invocation) error { calls.Add(1); return nil })
	node := mpregtest.NewCluster(t, 1, mpregtest.ServerOptions(func(int) []mpreg.ServerOption { return []mpreg.ServerOption{counting} })).Node(0)
	for name, fn := range map[string]any{
		"book":  mpreg.Func(func(id showID) booking { return booking{Show: id} }, mpreg.Params("show")),
		"mine":  func() []*booking { return []*booking{{ID: 1, Seats: []int{4}}, {}} },
		"mail":  func(booking) {},
		"show":  func(id showID) *show { return &show{id} },
		"seats": func(_ show, n int) []int { return []int{n, 0} },
		"count": func(b ...booking) int { return len(b) },
		"merge": func(iter.Seq2[booking, error]) int { return 0 },
		"feed": func() iter.Seq2[booking, error] {
			return func(yield func(booking, error) bool) { yield(booking{}, nil) }
		},
	} {
		node.Server().MustRegister(name, fn, "a", "b")
	}
	return node.Client(mpreg.WithoutDiscovery()), calls
}

func TestTypedGraphs(t *testing.T) {
	type request = *mpreg.Request
	synctest.Test(t, func(t *testing.T) {
		client, calls := boxOffice(t)
		for i, build := range []func(request){
			func(r request) { count.Add(r); count.Add(r, book.Add(r, 3), booking{}, &booking{}) },
			func(r request) {
				merge.Add(r, []*mpreg.Command{book.Add(r, 3)})
				merge.Add(r, []*mpreg.Command{})
				merge.Add(r, nil)
			},
			func(r request) { mail.Add(r, r.Add("book", 3)).Optional(0, nil); r.Add("mail", book.Add(r, 3)) },
			func(r request) { mail.Add(r, mpreg.Kwargs{"id": 1, "seats": []any{count.Add(r), 2}}) },
			func(r request) { mail.Add(r).Put("id", count.Add(r)) },
			func(r request) { mail.Add(r, nil).Put("/args/0", book.Add(r, mpreg.Kwargs{"show": 3})) },
			func(r request) {
				mail.Add(r, struct {
					ID any `json:"id"`
				}{count.Add(r)})
			},
			func(r request) { mail.Add(r, booking{}).Put("when", book.Add(r, 3).Field("when")) },
			func(r request) { mine.Add(r).Key(book.Add(r, 3).Field("id")) },
		} {
			r := mpreg.NewRequest()
			build(r)
			if _, err := client.Do(t.Context(), r); err != nil {
				t.Errorf("graph %d: got %v, want success", i, err)
			}
		}
		calls.Store(0)
		for want, build := range map[string]func(request){
			`args[0], from command "book": have graphtest.booking, want graphtest.show (function "seats"`: func(r request) { seatsOf.Add(r, book.Add(r, 3), 1) },
			`args[0].id, from command "book": have int, want graphtest.showID`:                            func(r request) { seatsOf.Add(r, show{}, 1).Put("/args/0/id", book.Add(r, 3).Field("id")) },
			"args[0]: have string, want graphtest.showID":                                                 func(r request) { book.Add(r, "3") },
			"have float64":                          func(r request) { book.Add(r, 3.5) },
			"have nil":                              func(r request) { book.Add(r, nil) },
			"args[0].seats[1]: have bool, want int": func(r request) { mail.Add(r, map[string]any{"seats": []any{1, true}}) },
			`no field "seat"`:                       func(r request) { mail.Add(r, mpreg.Kwargs{"seat": 1}) },
			"no such parameter":                     func(r request) { book.Add(r, 3, mpreg.Kwargs{"seat": 1}) },
			"have 0, want 1":                        func(r request) { mail.Add(r) },
			`no field "Show", only ["id" "show_id"`: func(r request) { r.Add("book", book.Add(r, 3).Field("Show")) },
			"call Each before Field":                func(r request) { book.Add(r, mine.Add(r).Field("show_id").Each()) },
			"have []graphtest.booking":              func(r request) { b := book.Add(r, 3); mail.Add(r, b); b.AtEach("*").RequireShards(1) },
			"is not a list":                         func(r request) { mail.Add(r, book.Add(r, 3).Each()) },
			"flatten":                               func(r request) { r.Add("book", r.Add("mine").Each().Field("seats").Each()) },
			"fallback: have []":                     func(r request) { book.Add(r, 3).AtEach("*").Optional(0, []booking{}) },
			"use After":                             func(r request) { mail.Add(r, mail.Add(r, booking{})) },
			"want a string or a number":             func(r request) { mine.Add(r).Key(book.Add(r, 3)) },
			"invalid definition":                    func(r request) { mpreg.Def[func(int)]("book").Add(r, 3) },
		} {
			r := mpreg.NewRequest()
			build(r)
			_, err := client.Do(t.Context(), r)
			if !errors.Is(err, mpreg.InvalidArgument) || !strings.Contains(err.Error(), want) || calls.Load() > 0 {
				t.Errorf("got %v after %d calls, want %s and no call", err, calls.Load(), want)
			}
		}
	})
}
