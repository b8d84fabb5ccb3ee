package main

import (
	"context"
	"io"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/bench/services"
)

// mpregShop returns a provider, and a caller that is a node of the same cluster.
func mpregShop(withTLS bool) contender {
	d := deployment{tls: withTLS}
	serve := func(ctx context.Context, _ []string) (string, io.Closer, error) {
		register := func(s *mpreg.Server) error { return services.RegisterShop(s, services.NewStore()) }
		n, running, err := d.start(ctx, mpreg.Config{}, register)
		if err != nil {
			return "", nil, err
		}
		return n.URL(), running, nil
	}
	connect := func(ctx context.Context, address string) (client, error) {
		n, running, err := d.start(ctx, mpreg.Config{Peers: []string{address}}, func(*mpreg.Server) error { return nil })
		if err != nil {
			return client{}, err
		}
		if err := await(ctx, n.probeReadiness); err != nil {
			return client{}, closedBecause(err, running)
		}
		return exactShop{}.client(n.Client(), running), nil
	}
	return contender{name: "mpreg", servers: []server{serve}, connect: connect}
}

// exactShop makes calls through the generated client, which finds the cluster in their contexts.
type exactShop struct{ shop services.ShopClient }

func (s exactShop) client(c *mpreg.Client, connection io.Closer) client {
	order := services.NewOrder()
	operations := map[string]sized{
		placeOperation:      shared(s.place),
		quoteOperation:      shared(s.quote),
		getOperation:        shared(s.get),
		getDecimalOperation: shared(s.getDecimal(services.NewDecimalOrder())),
		getParsedOperation:  shared(s.getDecimal(services.NewDecimalOrder())),
		putOperation:        shared(func(ctx context.Context) error { return s.shop.Put(ctx, order) }),
		archiveOperation:    shared(func(ctx context.Context) error { return s.shop.Archive(ctx, order) }),
		saveOperation:       s.save,
		listOperation:       shared(s.list),
		saveAllOperation:    s.saveAll,
	}
	for name, newCaller := range operations {
		operations[name] = func(size int) operation { return through(c, newCaller(size)) }
	}
	return client{Closer: connection, operations: operations, experiments: map[string]experiment{
		downloadExperiment: streaming(func(ctx context.Context, f feed) (int, error) {
			n, err := services.CountCarts(s.shop.Watch(mpreg.NewContext(ctx, c), f.Items))
			return n, verified(n == f.Items, err)
		}),
		uploadExperiment: streaming(func(ctx context.Context, f feed) (int, error) {
			n, err := s.shop.Feed(mpreg.NewContext(ctx, c), services.Carts(f.Items))
			return n, verified(n == f.Items, err)
		}),
	}}
}

// through puts c into the context of one caller's operation. A program does that once, so it must not count toward each call.
func through(c *mpreg.Client, op operation) operation {
	var parent, withClient context.Context
	return func(ctx context.Context) error {
		if ctx != parent {
			parent, withClient = ctx, mpreg.NewContext(ctx, c)
		}
		return op(withClient)
	}
}

func (s exactShop) place(ctx context.Context) error {
	cart := &services.Cart{Article: "pen"}
	err := s.shop.Place(ctx, cart)
	return verified(cart.Cents == services.CartCents, err)
}

func (s exactShop) quote(ctx context.Context) error {
	cart, err := s.shop.Quote(ctx, services.Cart{Article: "pen"})
	return verified(cart.Cents == services.CartCents, err)
}

func (s exactShop) get(ctx context.Context) error {
	order, err := s.shop.Get(ctx, services.OrderID)
	return verified(order != nil && len(order.Lines) == services.OrderLines, err)
}

func (s exactShop) getDecimal(want *services.DecimalOrder) operation {
	return func(ctx context.Context) error {
		order, err := s.shop.GetDecimal(ctx, services.OrderID)
		complete := order != nil && len(order.Lines) == services.OrderLines
		return verified(complete && order.ID == want.ID && order.Total.Equal(want.Total), err)
	}
}

func (s exactShop) list(ctx context.Context) error {
	rows, err := s.shop.List(ctx, services.ListLength)
	return verified(len(rows) == services.ListLength, err)
}

// save gives each caller its own order, and clears the IDs so that every call has changes to bring back.
func (s exactShop) save(int) operation {
	order := services.NewOrder()
	return func(ctx context.Context) error {
		order.ID = 0
		for i := range order.Lines {
			order.Lines[i].ID = 0
		}
		err := s.shop.Save(ctx, order)
		const last = services.OrderLines - 1
		return verified(order.ID == services.OrderID && order.Lines[last].ID == services.FirstID+last, err)
	}
}

// saveAll is like save, for a list.
func (s exactShop) saveAll(int) operation {
	values := services.NewRows()
	rows := make([]*services.Row, len(values))
	for i := range values {
		rows[i] = &values[i]
	}
	return func(ctx context.Context) error {
		for _, row := range rows {
			row.ID = 0
		}
		err := s.shop.SaveAll(ctx, rows)
		const last = services.ListLength - 1
		return verified(rows[last].ID == services.FirstID+last, err)
	}
}
