package doctest_test

import (
	"context"
	"fmt"
	"slices"

	"github.com/mpreg/mpreg"
)

// These examples back docs/guides/fan-out.md.

func Example_guideAtEach() {
	server, client, stop := serve(mpreg.Config{})
	defer stop()
	for _, shard := range []string{"shard=0", "shard=1"} {
		check(server.Register("search", func(ctx context.Context, q string) []string {
			return []string{q + " in " + mpreg.InfoFromContext(ctx).Locs[0]}
		}, shard))
	}
	check(server.Register("rank", func(hits [][]string) []string { return slices.Concat(hits...) }))

	r := mpreg.NewRequest()
	hits := r.Add("search", "go").AtEach("shard=*") // one call per shard
	best := r.Add("rank", hits)                     // receives the list of results
	resp, err := client.Do(ctx, r)

	check(err)
	fmt.Println(mpreg.Get[[]string](resp, best))
	fmt.Println(resp.Missing(hits))
	// Output:
	// [go in shard=0 go in shard=1] <nil>
	// []
}

func Example_guideCallAll() {
	server, client, stop := serve(mpreg.Config{Name: "a"})
	defer stop()
	check(server.Register("cache.size", func() int { return 42 }))

	for reply, err := range mpreg.CallAll[int](ctx, client, "cache.size") {
		fmt.Println(reply.Node, reply.Value, err)
	}
	// Output: a 42 <nil>
}
