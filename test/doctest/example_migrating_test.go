package doctest_test

import (
	"fmt"

	"github.com/mpreg/mpreg"
)

type Factors struct{ A, B int }

// Arith is a service written for net/rpc.
type Arith struct{}

func (Arith) Multiply(args *Factors, reply *int) error {
	*reply = args.A * args.B
	return nil
}

func adapt[A, R any](method func(A, *R) error) func(A) (R, error) {
	return func(args A) (R, error) {
		var reply R
		err := method(args, &reply)
		return reply, err
	}
}

func Example_migratingReply() {
	server, client, stop := serve(mpreg.Config{})
	defer stop()
	var arith Arith

	server.MustRegister("Arith.Multiply", adapt(arith.Multiply))
	product, err := mpreg.Call[int](ctx, client, "Arith.Multiply", Factors{A: 6, B: 7}) // 42

	fmt.Println(product, err)

	server.MustRegister("unadapted", arith.Multiply)
	var reply int
	result, err := client.Call(ctx, "unadapted", Factors{A: 6, B: 7}, &reply)
	fmt.Println(reply, result, err)
	// Output:
	// 42 <nil>
	// 0 null <nil>
}
