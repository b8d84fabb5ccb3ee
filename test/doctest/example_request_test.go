package doctest_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/mpreg/mpreg"
)

// These examples back docs/guides/call-graphs.md.

func Example_guideAtEach() {
	server, client, stop := serve(mpreg.Config{})
	defer stop()
	search := func(ctx context.Context, query string) []string {
		return []string{query + " in " + mpreg.InfoFromContext(ctx).Shard}
	}
	check(server.Register("search", search, "shard=0", "shard=1"))
	check(server.Register("rank", func(hits [][]string) []string { return slices.Concat(hits...) }))

	r := mpreg.NewRequest()
	hits := r.Add("search", "go").AtEach("shard=*").RequireShards(2) // one call per shard
	best := r.Add("rank", hits)                                      // receives the list of results
	resp, err := client.Do(ctx, r)

	check(err)
	fmt.Println(mpreg.Get[[]string](resp, best))
	fmt.Println(resp.ShardsOf(hits))
	// Output:
	// [go in shard=0 go in shard=1] <nil>
	// [shard=0 shard=1]
}

func Example_guideEach() {
	server, client, stop := serve(mpreg.Config{})
	defer stop()
	check(server.Register("list", func(dir string) []string { return []string{dir + "/a", dir + "/bb"} }))
	check(server.Register("count", func(file string) int { return len(file) }))
	check(server.Register("merge", func(counts []int) int { return counts[0] + counts[1] }))

	r := mpreg.NewRequest()
	files := r.Add("list", "logs")
	counts := r.Add("count", files.Each()) // one call per file
	total := r.Add("merge", counts)        // receives the results in the order of the files
	resp, err := client.Do(ctx, r)

	check(err)
	fmt.Println(mpreg.Get[int](resp, total))
	// Output: 13 <nil>
}

func Example_guidePartialAnswer() {
	server, client, stop := serve(mpreg.Config{})
	defer stop()
	check(server.Register("search", func(string) []string { return []string{"a hit"} }, "shard=0"))
	check(server.Register("search", func(string) error { return errors.New("disk error") }, "shard=1"))

	r := mpreg.NewRequest()
	hits := r.Add("search", "go").AtEach("shard=*").Optional(30*time.Second, []string{})
	resp, err := client.Do(ctx, r)
	if err == nil && len(resp.LeftOut) > 0 {
		fmt.Println("partial answer without", resp.Missing(hits))
	}
	// Output: partial answer without [shard=1]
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
