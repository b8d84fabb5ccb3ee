package conformance_test

import (
	"context"
	"time"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/exact"
	"github.com/mpreg/mpreg/internal/testkit"
	"github.com/mpreg/mpreg/test/servicetest"
)

func exactCall(c *cell) {
	const join mpreg.Def[func(context.Context, *servicetest.LibraryMemberMirror) (servicetest.LibraryJoinOutput, error)] = "report"
	c.ownCluster(mpreg.Config{})
	testkit.Must(c, exact.Register(join, c.executingNode().Server, func(_ context.Context, m *servicetest.Member) error {
		m.Name = "has " + m.PasswordHash
		return nil
	}, nil))
	testkit.Must(c, join.Check(c.ctx, c.entry.Client().With(mpreg.WaitForRoute(), mpreg.Timeout(time.Minute))))

	member := map[string]any{"id": 7, "PasswordHash": "a hash"}
	joined := step("join", string(join), member)
	c.wantResult(c.do(graph(joined, step("name", "identity", ref{"join", "arg1", "name"}))), "has a hash")
	c.wantResult(c.do(graph(joined, step("paths", "identity", ref{"join", "changed"}))), [][]string{{"1", "*", "name"}})

	// A generated client gets the same change as a patch.
	own := &servicetest.Member{PasswordHash: "a hash"}
	testkit.Must(c, exact.Call(mpreg.NewContext(c.ctx, c.goClient()), join, nil, []any{&own}))
	c.wantJSON(own.Name, "has a hash")
}

func exactGraph(c *cell) {
	c.ownCluster(mpreg.Config{})
	server := c.executingNode().Server
	testkit.Must(c, exact.Register(servicetest.ParcelsList, server, func(context.Context) ([]servicetest.Parcel, error) {
		return []servicetest.Parcel{{Entity: servicetest.Entity{ID: 1}, Secret: "ab"}, {Entity: servicetest.Entity{ID: 2}, Secret: "c"}}, nil
	}, nil))
	testkit.Must(c, server.Register("servicetest.First", func(quotes []struct{ Cents int }) int { return quotes[0].Cents }))
	quote := func(_ context.Context, p servicetest.Parcel) (*servicetest.Quote, error) {
		return &servicetest.Quote{Cents: 100*p.ID + len(p.Secret)}, nil
	}
	testkit.Must(c, exact.Register(servicetest.RatesQuote, server, quote, nil))
	testkit.Must(c, exact.Register(servicetest.RatesSum, server, func(_ context.Context, quotes []*servicetest.Quote) (int, error) {
		return 1000*quotes[0].Cents + quotes[1].Cents, nil
	}, nil))
	testkit.Must(c, servicetest.RatesSum.Check(c.ctx, c.entry.Client().With(mpreg.WaitForRoute(), mpreg.Timeout(time.Minute))))

	sum := step("sum", string(servicetest.RatesSum), ref{"quotes"})
	sum.ItemPaths = map[string][]string{"/args/0": {"result"}}
	c.wantResult(c.do(graph(
		step("parcels", string(servicetest.ParcelsList)),
		forEach(step("quotes", string(servicetest.RatesQuote), ref{"parcels", "result"}), "/args/0"),
		sum,
		step("cents", "identity", ref{"sum", "result"}),
	)), 102_201)

	// A value in the wrong form would arrive as zeros.
	c.wantResult(c.do(graph(step("quote", string(servicetest.RatesQuote), map[string]any{"id": 0, "Secret": "abc"}))), map[string]any{
		"result": map[string]any{"cents": 3},
	})
	c.wantError(c.do(graph(step("quote", string(servicetest.RatesQuote), map[string]any{"id": 7, "grams": 1}))), mpreg.InvalidArgument, no)
	c.wantError(c.do(graph(
		step("parcels", string(servicetest.ParcelsList)),
		forEach(step("quotes", string(servicetest.RatesQuote), ref{"parcels", "result"}), "/args/0"),
		step("first", "servicetest.First", ref{"quotes"}),
	)), mpreg.InvalidArgument, no)
}
