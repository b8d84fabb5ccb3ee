//go:build unix

package services

import (
	"context"
	"errors"
	"flag"
	"log/slog"
	"slices"
	"syscall"
	"testing"
	"time"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/internal/testkit"
	"github.com/mpreg/mpreg/internal/testkit/nodetest"
)

var (
	rounds = flag.Int("rounds", 1, "the number of rounds, in each of which both modes run")
	calls  = flag.Int("calls", 10, "the number of calls of each mode in a round")
)

func TestMain(m *testing.M) { testkit.Main(m) }

func newOrders(n int) (orders []*Order) {
	for range n {
		customer := &Customer{ID: 4711, Name: "Ada Lovelace", Email: "ada@example.com"}
		placed := time.Date(2026, 3, 14, 9, 26, 53, 0, time.UTC)
		orders = append(orders, &Order{Customer: customer, Article: "fountain pen", Cents: 1250, Tags: []string{"gift", "express"}, Placed: placed})
	}
	return orders
}

type store struct{ orders []*Order }

func (s store) Get(_ context.Context, id int) (*Order, error)       { return s.orders[id], nil }
func (s store) List(_ context.Context, limit int) ([]*Order, error) { return s.orders[:limit], nil }
func (store) Save(context.Context, []Order) error                   { return nil }

func (store) Create(_ context.Context, order *Order) error {
	order.ID++
	return nil
}

func (store) CreateAll(_ context.Context, orders []*Order) error {
	for _, order := range orders {
		order.ID++
	}
	return nil
}

// TestCPU logs the CPU time of a caller and its provider together. They are connected over loopback.
func TestCPU(t *testing.T) {
	server := nodetest.Serve(t, mpreg.Config{}, mpreg.WithLogger(slog.New(slog.DiscardHandler)))
	testkit.Must(t, errors.Join(RegisterPlain(server, store{newOrders(100)}), RegisterExact(server, store{newOrders(100)})))
	ctx := mpreg.NewContext(t.Context(), nodetest.Connect(t, server.URL()))
	orders := newOrders(100)
	values := slices.Repeat([]Order{*orders[0]}, 100)
	for _, c := range []struct {
		name string
		call func(Plain) error
	}{
		{"get 1", func(s Plain) error { return errorOf(s.Get(ctx, 0)) }},
		{"get 100", func(s Plain) error { return errorOf(s.List(ctx, 100)) }},
		{"save 1", func(s Plain) error { return s.Save(ctx, values[:1]) }},
		{"save 100", func(s Plain) error { return s.Save(ctx, values) }},
		{"fill in 1", func(s Plain) error { return s.Create(ctx, orders[0]) }},
		{"fill in 100", func(s Plain) error { return s.CreateAll(ctx, orders) }},
	} {
		measure := func(s Plain) float64 {
			start := cpuTime(t)
			for range *calls {
				testkit.Must(t, c.call(s))
			}
			return float64((cpuTime(t) - start).Microseconds()) / float64(*calls)
		}
		var plain, ratios []float64
		for i := range *rounds {
			plain = append(plain, measure(PlainClient{}))
			ratios = append(ratios, measure(ExactClient{})/plain[i])
		}
		t.Logf("%-12s %6.0f µs without -exact, and %.2f times that with it", c.name, median(plain), median(ratios))
	}
	if want := *rounds * *calls; orders[99].ID != want {
		t.Errorf("the exact calls have raised an ID to %d, want %d", orders[99].ID, want)
	}
}

func errorOf[T any](_ T, err error) error { return err }

func median(values []float64) float64 { return slices.Sorted(slices.Values(values))[len(values)/2] }

func cpuTime(t *testing.T) time.Duration {
	var usage syscall.Rusage
	testkit.Must(t, syscall.Getrusage(syscall.RUSAGE_SELF, &usage))
	return time.Duration(usage.Utime.Nano() + usage.Stime.Nano())
}
