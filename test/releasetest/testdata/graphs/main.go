// This program provides an exact interface, and sends call graphs over it. TestExactGraphs runs the generator for it.
//
//	graphs provide N [PEER]   runs a node with the loc shard=N, and prints its URL
//	graphs call URL LOC       sends each graph to the provider at LOC, and prints its name and outcome
package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log"
	"log/slog"
	"os"
	"strconv"
	"time"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/codec"
)

var quiet = mpreg.WithLogger(slog.New(slog.DiscardHandler))

func main() {
	if os.Args[1] == "provide" {
		if err := provide(context.Background(), os.Args[2], os.Args[3:]); err != nil {
			log.Fatal(err)
		}
		return
	}
	client := mpreg.NewClient(os.Args[2], quiet, mpreg.WithoutDiscovery(), mpreg.Timeout(30*time.Second))
	defer client.Close()
	for _, g := range graphs {
		for _, format := range []codec.Codec{codec.JSON{}, codec.CBOR{}} {
			outcome := send(context.Background(), client.With(mpreg.UseCodec(format)), g, os.Args[3])
			fmt.Printf("%s in %s: %s\n", g.name, format.Name(), outcome)
		}
	}
}

// provide serves until the standard input ends.
func provide(ctx context.Context, shard string, peers []string) error {
	s, err := mpreg.NewServer(mpreg.Config{Peers: peers}, quiet)
	if err != nil {
		return err
	}
	impl := new(shop)
	impl.shard, err = strconv.Atoi(shard)
	if err := errors.Join(err, RegisterShop(s, impl, "shard="+shard), s.Register("runs", impl.runs.Load, "shard="+shard)); err != nil {
		return err
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	go func() {
		defer cancel()
		if s.Ready(ctx) == nil {
			fmt.Println(s.URL())
			_, _ = io.Copy(io.Discard, os.Stdin)
		}
	}()
	return s.Serve(ctx)
}

// send returns "works", or what went wrong.
func send(ctx context.Context, client *mpreg.Client, g graph, provider string) string {
	before := runs(ctx, client)
	r, last := g.request(provider)
	response, err := client.Do(ctx, r)
	ran := runs(ctx, client) - before
	var output struct{ Result int }
	switch {
	case err != nil:
	case last != nil:
		output.Result, err = mpreg.Get[int](response, last)
	default:
		err = response.Results["last"].Decode(&output)
	}
	if err != nil || output.Result != g.want || ran == 0 {
		return fmt.Sprintf("got %d, %v after %d calls; want %d", output.Result, err, ran, g.want)
	}
	return "works"
}

// runs returns how many calls the providers have received. It waits until the coordinator knows all three.
func runs(ctx context.Context, client *mpreg.Client) (total int) {
	r := mpreg.NewRequest()
	all := r.Add("runs").AtEach("shard=*").RequireShards(3)
	response, err := client.With(mpreg.WaitForRoute()).Do(ctx, r)
	if err != nil {
		log.Fatal(err)
	}
	counts, err := mpreg.Get[[]int](response, all)
	if err != nil {
		log.Fatal(err)
	}
	for _, n := range counts {
		total += n
	}
	return total
}
