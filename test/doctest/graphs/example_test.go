package graphs

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"log/slog"
	"slices"
	"testing"
	"time"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/internal/testkit"
)

func TestMain(m *testing.M) { testkit.Main(m) }

var ctx = context.Background()

func check(err error) {
	if err != nil {
		panic(err)
	}
}

// serve runs a node until stop is called.
func serve() (server *mpreg.Server, client *mpreg.Client, stop func()) {
	server, err := mpreg.NewServer(mpreg.Config{Name: "a"}, mpreg.WithLogger(slog.New(slog.DiscardHandler)))
	check(err)
	ctx, cancel := context.WithCancel(ctx)
	served := make(chan error, 1)
	go func() { served <- server.Serve(ctx) }()
	check(server.Ready(ctx))
	client = server.Client()
	return server, client, func() {
		cancel()
		check(<-served)
	}
}

// boxOffice needs no lock, because the examples order their commands.
type boxOffice struct{ bookings []Booking }

func (b *boxOffice) Book(_ context.Context, order Order) (Booking, error) {
	b.bookings = append(b.bookings, Booking(order))
	return Booking(order), nil
}

func (b *boxOffice) Mine(context.Context) ([]Booking, error) { return b.bookings, nil }

func (*boxOffice) Show(_ context.Context, id ShowID) (Show, error) {
	return []Show{{"Hamlet"}, {"Tosca"}, {"Cats"}}[id], nil
}

func (*boxOffice) Next(context.Context) (ShowID, error) { return 1, nil }

func bookAndList(server *mpreg.Server, order Order) ([]Show, error) {
	r := mpreg.NewRequest()
	booked := TicketsBook.Add(r, order)
	bookings := TicketsMine.Add(r).After(booked)                  // starts when Book has finished
	shows := TicketsShow.Add(r, bookings.Each().Field("show_id")) // one call per booking

	resp, err := server.Client().Do(ctx, r)
	if err != nil {
		return nil, err
	}
	return mpreg.Get[[]Show](resp, shows)
}

func Example_types() {
	server, client, stop := serve()
	defer stop()
	check(RegisterTickets(server, &boxOffice{[]Booking{{Show: 0, Seats: 2}}}))
	fmt.Println(bookAndList(server, Order{Show: 2, Seats: 1}))

	r := mpreg.NewRequest()
	TicketsShow.Add(r, TicketsBook.Add(r, Order{}))
	_, err := client.Do(ctx, r)
	fmt.Println(err)
	// Output:
	// [{Hamlet} {Cats}] <nil>
	// mpreg: invalid_argument: args[0], from command "tickets.Book": have graphs.Booking, want graphs.ShowID (function "tickets.Show", not executed)
}

func Example_put() {
	server, client, stop := serve()
	defer stop()
	check(RegisterTickets(server, new(boxOffice)))
	r := mpreg.NewRequest()

	next := TicketsNext.Add(r)
	booked := TicketsBook.Add(r, Order{Seats: 2}).Put("show_id", next)

	resp, err := client.Do(ctx, r)
	check(err)
	fmt.Println(mpreg.Get[Booking](resp, booked))
	// Output: {1 2} <nil>
}

func Example_otherFunctions() {
	server, client, stop := serve()
	defer stop()
	check(RegisterTickets(server, new(boxOffice)))
	server.MustRegister("poster", func(show Show) string { return "Tonight: " + show.Title })
	r := mpreg.NewRequest()

	show := TicketsShow.Add(r, ShowID(1))
	poster := r.Add("poster", show)

	resp, err := client.Do(ctx, r)
	check(err)
	fmt.Println(mpreg.Get[string](resp, poster))
	// Output: Tonight: Tosca <nil>
}

type library struct{}

func (library) Join(_ context.Context, member *Member) error {
	member.ID = 7
	return nil
}

func (library) Loans(_ context.Context, memberID int) (open, overdue int, err error) {
	return memberID, 1, nil
}

func Example_severalResults() {
	server, client, stop := serve()
	defer stop()
	check(RegisterLibrary(server, library{}))
	r := mpreg.NewRequest()

	joined := LibraryJoin.Add(r, &Member{Name: "ada"})
	loans := LibraryLoans.Add(r, joined.Field("id"))

	resp, err := client.Do(ctx, r.Return(joined))
	check(err)
	fmt.Println(mpreg.Get[*Member](resp, joined))
	fmt.Println(mpreg.Get[struct{ Open, Overdue int }](resp, loans))
	// Output:
	// &{7 ada} <nil>
	// {7 1} <nil>
}

// index has one hit for each query, or fails if it has no name.
type index string

func (i index) Search(ctx context.Context, query string) ([]string, error) {
	if i == "" {
		return nil, errors.New("disk error")
	}
	return []string{query + " in " + string(i) + mpreg.InfoFromContext(ctx).Shard}, nil
}

func (index) Rank(_ context.Context, hits ...[]string) ([]string, error) {
	return slices.Concat(hits...), nil
}

func searchRegions(server *mpreg.Server, query string) ([]string, error) {
	r := mpreg.NewRequest()
	eu := IndexSearch.Add(r, query).At("region=eu")
	us := IndexSearch.Add(r, query).At("region=us")
	top := IndexRank.Add(r, eu, us).At("region=eu")
	resp, err := server.Client().Do(ctx, r)
	if err != nil {
		return nil, err
	}
	return mpreg.Get[[]string](resp, top)
}

func Example_readme() {
	server, _, stop := serve()
	defer stop()
	check(RegisterIndex(server, index("Europe"), "region=eu"))
	check(RegisterIndex(server, index("America"), "region=us"))
	fmt.Println(searchRegions(server, "go"))
	// Output: [go in Europe go in America] <nil>
}

func Example_atEach() {
	server, client, stop := serve()
	defer stop()
	check(RegisterIndex(server, index("books/"), "shard=0", "shard=1"))
	check(RegisterPages(server, pages{}))

	r := mpreg.NewRequest()
	hits := IndexSearch.Add(r, "go").AtEach("shard=*").RequireShards(2) // one call per shard
	best := PagesMerge.Add(r, hits)                                     // receives the list of results
	resp, err := client.Do(ctx, r)

	check(err)
	fmt.Println(mpreg.Get[[]string](resp, best))
	fmt.Println(resp.ShardsOf(hits))
	// Output:
	// [go in books/shard=0 go in books/shard=1] <nil>
	// [shard=0 shard=1]
}

func Example_partialAnswer() {
	server, client, stop := serve()
	defer stop()
	check(RegisterIndex(server, index("books/"), "shard=0"))
	check(RegisterIndex(server, index(""), "shard=1"))

	r := mpreg.NewRequest()
	hits := IndexSearch.Add(r, "go").AtEach("shard=*").Optional(30*time.Second, []string{})
	resp, err := client.Do(ctx, r)
	if err == nil && len(resp.LeftOut) > 0 {
		fmt.Println("partial answer without", resp.Missing(hits))
	}
	// Output: partial answer without [shard=1]
}

func Example_callAll() {
	server, client, stop := serve()
	defer stop()
	check(RegisterIndex(server, index("books")))

	for reply, err := range mpreg.CallAll[[]string](ctx, client, "index.Search", "go") {
		fmt.Println(reply.Node, reply.Value, err)
	}
	// Output: a [go in books] <nil>
}

type pages struct{}

// Ads never responds in time.
func (pages) Ads(ctx context.Context, _ string) ([]string, error) {
	<-ctx.Done()
	return nil, ctx.Err()
}

func (pages) Merge(_ context.Context, hits [][]string) ([]string, error) {
	return slices.Concat(hits...), nil
}

func (pages) Render(_ context.Context, hits, ads []string) (string, error) {
	return fmt.Sprint(hits, ads), nil
}

func Example_optional() {
	server, client, stop := serve()
	defer stop()
	check(RegisterIndex(server, index("books")))
	check(RegisterPages(server, pages{}))
	r := mpreg.NewRequest()

	hits := IndexSearch.Add(r, "go")
	ads := PagesAds.Add(r, "go").Optional(50*time.Millisecond, []string{})
	page := PagesRender.Add(r, hits, ads)

	resp, err := client.Do(ctx, r)
	check(err)
	fmt.Println(mpreg.Get[string](resp, page))
	fmt.Println(errors.Is(resp.Err(ads), mpreg.DeadlineExceeded))
	// Output:
	// [go in books] [] <nil>
	// true
}

type logs struct{}

func (logs) List(context.Context) ([]string, error) { return []string{"a.log", "bb.log"}, nil }

func (logs) Count(_ context.Context, file string) (int, error) { return len(file), nil }

func (logs) Sum(_ context.Context, counts iter.Seq2[int, error]) (total int, _ error) {
	for count, err := range counts {
		if err != nil {
			return 0, err
		}
		total += count
	}
	return total, nil
}

func Example_each() {
	server, client, stop := serve()
	defer stop()
	check(RegisterLogs(server, logs{}))
	r := mpreg.NewRequest()

	files := LogsList.Add(r)
	counts := LogsCount.Add(r, files.Each()) // one call per file
	total := LogsSum.Add(r, counts)          // receives the results in the order of the files

	resp, err := client.Do(ctx, r)
	check(err)
	fmt.Println(mpreg.Get[int](resp, total))
	// Output: 11 <nil>
}

func Example_events() {
	server, client, stop := serve()
	defer stop()
	check(RegisterTickets(server, new(boxOffice)))
	r := mpreg.NewRequest()
	show := TicketsShow.Add(r, TicketsNext.Add(r))

	progress := mpreg.OnEvent(func(e mpreg.Event) {
		fmt.Println(e.Kind, e.Command) // "started tickets.Next", "finished tickets.Next", ...
	})
	resp, err := client.With(progress).Do(ctx, r)

	check(err)
	fmt.Println(mpreg.Get[Show](resp, show))
	// Output:
	// started tickets.Next
	// finished tickets.Next
	// started tickets.Show
	// finished tickets.Show
	// {Tosca} <nil>
}
