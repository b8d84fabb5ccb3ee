package main

import (
	"context"
	"errors"
	"io"

	"google.golang.org/grpc"

	"github.com/mpreg/mpreg/bench/services"
	"github.com/mpreg/mpreg/bench/services/shoppb"
)

// grpcShop returns a server and a client that both hold protobuf messages, so that neither converts anything, except in getParsed.
func grpcShop(withTLS bool) contender {
	options := func() (grpcOptions, error) {
		if withTLS {
			return grpcTLS()
		}
		return grpcOptions{}, nil
	}
	serve := func(ctx context.Context, _ []string) (string, io.Closer, error) {
		o, err := options()
		if err != nil {
			return "", nil, err
		}
		s := grpc.NewServer(o.server...)
		shoppb.RegisterShopServer(s, shoppb.NewStore())
		return startGRPC(ctx, s)
	}
	connect := func(_ context.Context, address string) (client, error) {
		o, err := options()
		if err != nil {
			return client{}, err
		}
		conn, err := o.newClient(address)
		if err != nil {
			return client{}, err
		}
		return stubShop{shoppb.NewShopClient(conn)}.client(conn), nil
	}
	return contender{name: "grpc-go", servers: []server{serve}, connect: connect}
}

// stubShop does the work of exactShop through a gRPC stub. Changes to an argument cannot come back, so the server returns it.
type stubShop struct{ shop shoppb.ShopClient }

func (s stubShop) client(connection io.Closer) client {
	order, rows := shoppb.NewOrder(), shoppb.NewRows()
	for _, row := range rows.GetRows() {
		row.Id = 0
	}
	return client{
		Closer: connection,
		operations: map[string]sized{
			placeOperation:      shared(s.quote),
			quoteOperation:      shared(s.quote),
			getOperation:        shared(s.get),
			getDecimalOperation: shared(s.getDecimal(shoppb.NewDecimalOrder())),
			getParsedOperation:  shared(s.getParsed),
			putOperation:        shared(s.put(order)),
			archiveOperation:    shared(s.put(order)),
			saveOperation:       shared(s.save(order)),
			listOperation:       shared(s.list),
			saveAllOperation:    shared(s.saveAll(rows)),
		},
		experiments: map[string]experiment{downloadExperiment: streaming(s.watch), uploadExperiment: streaming(s.feed)},
	}
}

func (s stubShop) quote(ctx context.Context) error {
	cart, err := s.shop.Quote(ctx, &shoppb.Cart{Article: "pen"})
	return verified(cart.GetCents() == services.CartCents, err)
}

func (s stubShop) get(ctx context.Context) error {
	order, err := s.shop.Get(ctx, &shoppb.Number{Value: services.OrderID})
	return verified(len(order.GetLines()) == services.OrderLines, err)
}

func (s stubShop) getDecimal(want *shoppb.DecimalOrder) operation {
	return func(ctx context.Context) error {
		order, err := s.shop.GetDecimal(ctx, &shoppb.Number{Value: services.OrderID})
		complete := len(order.GetLines()) == services.OrderLines
		return verified(complete && order.GetId() == want.GetId() && order.GetTotal() == want.GetTotal(), err)
	}
}

// getParsed has both sides convert the UUIDs and decimals, as an application that uses those types must. It converts no other field.
func (s stubShop) getParsed(ctx context.Context) error {
	order, err := s.shop.GetDecimal(ctx, &shoppb.Number{Value: shoppb.FormattedOrderID})
	if err == nil {
		err = shoppb.ParseOrder(order)
	}
	return verified(len(order.GetLines()) == services.OrderLines, err)
}

func (s stubShop) put(order *shoppb.Order) operation {
	return func(ctx context.Context) error {
		_, err := s.shop.Put(ctx, order)
		return err
	}
}

func (s stubShop) save(order *shoppb.Order) operation {
	return func(ctx context.Context) error {
		saved, err := s.shop.Save(ctx, order)
		const last = services.OrderLines - 1
		lines := saved.GetLines()
		return verified(saved.GetId() == services.OrderID && len(lines) > last && lines[last].GetId() == services.FirstID+last, err)
	}
}

func (s stubShop) list(ctx context.Context) error {
	rows, err := s.shop.List(ctx, &shoppb.Number{Value: services.ListLength})
	return verified(len(rows.GetRows()) == services.ListLength, err)
}

func (s stubShop) saveAll(rows *shoppb.Rows) operation {
	return func(ctx context.Context) error {
		saved, err := s.shop.SaveAll(ctx, rows)
		const last = services.ListLength - 1
		return verified(len(saved.GetRows()) > last && saved.GetRows()[last].GetId() == services.FirstID+last, err)
	}
}

func (s stubShop) watch(ctx context.Context, f feed) (int, error) {
	stream, err := s.shop.Watch(ctx, &shoppb.Number{Value: int64(f.Items)})
	if err != nil {
		return 0, err
	}
	n, err := shoppb.CountCarts(stream.Recv)
	return n, verified(n == f.Items, err)
}

func (s stubShop) feed(ctx context.Context, f feed) (int, error) {
	stream, err := s.shop.Feed(ctx)
	if err != nil {
		return 0, err
	}
	// After io.EOF, only CloseAndRecv says why the server has ended the stream.
	if err := shoppb.SendCarts(f.Items, stream.Send); err != nil && !errors.Is(err, io.EOF) {
		return 0, err
	}
	count, err := stream.CloseAndRecv()
	n := int(count.GetValue())
	return n, verified(n == f.Items, err)
}
