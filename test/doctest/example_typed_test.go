package doctest_test

import (
	"context"
	"fmt"
	"strings"
	"sync"

	"github.com/mpreg/mpreg"
)

// These examples back the call graphs of docs/guides/recipes.md.

type (
	ShowID int
	Show   struct{ Title string }
	Order  struct {
		Show  ShowID
		Seats []string
	}
	Booking struct {
		Show  ShowID   `json:"show_id"`
		Seats []string `json:"seats,omitempty"`
	}
	Pair struct {
		Booking Booking
		Show    Show
	}
)

const (
	Book    mpreg.Def[func(context.Context, Order) (Booking, error)] = "book"
	Mine    mpreg.Def[func(context.Context) ([]Booking, error)]      = "mine"
	GetShow mpreg.Def[func(context.Context, ShowID) (Show, error)]   = "show"
)

func serveBoxOffice() (*mpreg.Server, *mpreg.Client, func()) {
	server, client, stop := serve(mpreg.Config{})
	var mu sync.Mutex
	bookings := []Booking{{0, []string{"A1", "A2"}}, {1, []string{"C7"}}}
	server.MustRegister("show", func(id ShowID) Show { return []Show{{"Hamlet"}, {"Tosca"}, {"Cats"}}[id] })
	server.MustRegister("book", func(o Order) Booking {
		mu.Lock()
		defer mu.Unlock()
		bookings = append(bookings, Booking(o))
		return Booking(o)
	})
	server.MustRegister("mine", func() []Booking {
		mu.Lock()
		defer mu.Unlock()
		return bookings
	})
	return server, client, stop
}

func Example_guideFlatten() {
	const AllSeats mpreg.Def[func(context.Context, []Booking) ([]string, error)] = "allSeats"
	const PrintTicket mpreg.Def[func(context.Context, string) (string, error)] = "printTicket"
	server, client, stop := serveBoxOffice()
	defer stop()
	allSeats := func(_ context.Context, bookings []Booking) (seats []string, _ error) {
		for _, b := range bookings {
			seats = append(seats, b.Seats...)
		}
		return seats, nil
	}
	check(AllSeats.Register(server, allSeats, nil))
	server.MustRegister("printTicket", strings.ToLower)

	r := mpreg.NewRequest()
	seats := AllSeats.Add(r, Mine.Add(r))
	tickets := PrintTicket.Add(r, seats.Each())
	resp, err := client.Do(ctx, r)
	check(err)
	fmt.Println(mpreg.Get[[]string](resp, tickets))
	// Output: [a1 a2 c7] <nil>
}

func Example_guideZip() {
	const Zip mpreg.Def[func(context.Context, []Booking, []Show) ([]Pair, error)] = "zip"
	const Remind mpreg.Def[func(context.Context, Booking, Show) (string, error)] = "remind"
	server, client, stop := serveBoxOffice()
	defer stop()
	zip := func(_ context.Context, bookings []Booking, shows []Show) (pairs []Pair, _ error) {
		for i := range bookings {
			pairs = append(pairs, Pair{Booking: bookings[i], Show: shows[i]})
		}
		return pairs, nil
	}
	check(Zip.Register(server, zip, nil))
	server.MustRegister("remind", func(b Booking, s Show) string { return s.Title + "/" + b.Seats[0] })

	r := mpreg.NewRequest()
	bookings := Mine.Add(r)
	shows := GetShow.Add(r, bookings.Each().Field("show_id"))
	pair := Zip.Add(r, bookings, shows).Each()
	reminders := Remind.Add(r, pair.Field("Booking"), pair.Field("Show"))
	resp, err := client.Do(ctx, r)
	check(err)
	fmt.Println(mpreg.Get[[]string](resp, reminders))
	// Output: [Hamlet/A1 Tosca/C7] <nil>
}

func Example_guideBranch() {
	const IfGroup mpreg.Def[func(context.Context, Booking) ([]Booking, error)] = "ifGroup"
	const Discount mpreg.Def[func(context.Context, Booking) (int, error)] = "discount"
	server, client, stop := serveBoxOffice()
	defer stop()
	ifGroup := func(_ context.Context, b Booking) ([]Booking, error) {
		if len(b.Seats) < 2 {
			return nil, nil
		}
		return []Booking{b}, nil
	}
	check(IfGroup.Register(server, ifGroup, nil))
	server.MustRegister("discount", func(b Booking) int { return 5 * len(b.Seats) })

	for _, order := range []Order{{Seats: []string{"B1"}}, {Seats: []string{"B2", "B3"}}} {
		r := mpreg.NewRequest()
		group := IfGroup.Add(r, Book.Add(r, order))
		discounts := Discount.Add(r, group.Each()) // runs once, or not at all
		resp, err := client.Do(ctx, r)
		check(err)
		fmt.Println(mpreg.Get[[]int](resp, discounts))
	}
	// Output:
	// [] <nil>
	// [10] <nil>
}
