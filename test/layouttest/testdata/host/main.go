// Host embeds a node and a client, and has a method that nothing calls. With an argument, it only
// registers a function with the rule validateFn.
package main

import (
	"context"
	"log"
	"os"

	"github.com/mpreg/mpreg"
)

type order struct {
	ID id `validate:"omitempty,validateFn"`
}

type id string

func (id) String() string { return "id" }

func (id) Unused() {}

func main() {
	log.Print(mpreg.Register("place", func(order) {}))
	if len(os.Args) > 1 {
		return
	}
	ctx := context.Background()
	log.Print(mpreg.NewClient("ws://127.0.0.1:6747").Call(ctx, "place", order{}))
	log.Print(mpreg.Serve(ctx))
}
