// Client is a program that only makes calls.
package main

import (
	"context"
	"fmt"
	"os"

	"github.com/mpreg/mpreg"
)

type order struct{ ID int }

func (order) Unused() { fmt.Println("unused") }

const place mpreg.Def[func(context.Context, order) (int, error)] = "place"

func main() {
	ctx := context.Background()
	client := mpreg.NewClient(os.Args[1])
	_, err := place.Bind(client)(ctx, order{1})
	fmt.Println(mpreg.HTTPStatus(err))

	r := mpreg.NewRequest()
	place.Add(r, order{2})
	fmt.Println(client.Do(ctx, r))
	for item, err := range mpreg.Stream[order](ctx, client, "orders") {
		fmt.Println(item, err)
	}
	fmt.Println(mpreg.ClientFromEnv())
}
