package main

import (
	"bytes"
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/mpreg/mpreg"
)

var payloadSection = compare("payload",
	"Echo of typical values in each codec, against net/rpc with gob. Each pair is mpreg / net/rpc:",
	slices.Concat(
		floatsEcho.inBothCodecs("1,536 floats", 1536, 16),
		floatsEcho.inBothCodecs("1M floats", 1e6, 1),
		orderEcho.inBothCodecs("2 kB struct", 14, 16),
	))

// payload is a type of value that servers echo.
type payload[T any] struct {
	function string // of a node, and the method of rpcService
	build    func(size int) T
	equal    func(a, b T) bool
}

var (
	bytesEcho  = payload[[]byte]{"Bytes", func(size int) []byte { return make([]byte, size) }, bytes.Equal}
	floatsEcho = payload[[]float32]{"Floats", newFloats, slices.Equal[[]float32]}

	// Comparing all of an Order would add to the cost of both sides, and shrink the difference.
	orderEcho = payload[Order]{"Order", newOrder, func(a, b Order) bool { return a.Bill == b.Bill && len(a.Items) == len(b.Items) }}
)

func (p payload[T]) inBothCodecs(name string, size, callers int) []match {
	return []match{
		scenario(name+", CBOR", size, callers, plainCluster.run(p.workload, cbor), p.overGob(false)),
		scenario(name+", JSON", size, callers, plainCluster.run(p.workload), p.overGob(false)),
	}
}

func (p payload[T]) workload(c *mpreg.Client, size int) operation {
	return p.operation(size, func(ctx context.Context, in T) (T, error) { return mpreg.Call[T](ctx, c, p.function, in) })
}

// operation returns an operation that sends a value through echo and checks the result.
func (p payload[T]) operation(size int, echo func(context.Context, T) (T, error)) operation {
	in := p.build(size)
	return func(ctx context.Context) error {
		out, err := echo(ctx, in)
		if err == nil && !p.equal(in, out) {
			err = fmt.Errorf("%s returned a different value", p.function)
		}
		return err
	}
}

// newFloats returns n normally distributed numbers, like an embedding.
func newFloats(n int) []float32 {
	v, random := make([]float32, n), rand.New(rand.NewPCG(1, 2))
	for i := range v {
		v[i] = float32(random.NormFloat64())
	}
	return v
}

// Order is a nested struct with a map. It and its parts are exported for net/rpc.
type Order struct {
	ID      int64
	Created time.Time
	Paid    bool
	Bill    Address
	Ship    *Address
	Items   []Item
	Labels  map[string]string
}

// Address is part of an Order.
type Address struct{ Name, Street, City, Zip, Country string }

// Item is part of an Order.
type Item struct {
	SKU, Title string
	Quantity   int
	Price      float64
	Tags       []string
}

// newOrder returns an order. With 14 items it is about 2 kB of JSON.
func newOrder(items int) Order {
	address := Address{"Example Trading Ltd", "12 Sample Street", "Springfield", "12345", "US"}
	o := Order{
		ID: 9007199254, Created: time.Unix(1.7e9, 0).UTC(), Paid: true, Bill: address, Ship: &address,
		Labels: map[string]string{"channel": "web", "tier": "gold", "region": "eu-west"},
	}
	for i := range items {
		o.Items = append(o.Items, Item{fmt.Sprint("SKU-", 100000+i), "Stainless steel bottle, 750 ml", i + 1, 19.99, []string{"kitchen", "outdoor"}})
	}
	return o
}
