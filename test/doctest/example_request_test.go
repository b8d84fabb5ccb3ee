package doctest_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/mpreg/mpreg"
)

func Example_put() {
	type Picture struct {
		Width int `json:"width"`
	}
	type Options struct {
		Lang  string  `json:"lang"`
		Image Picture `json:"image"`
	}
	server, client, stop := serve(mpreg.Config{})
	defer stop()
	check(server.Register("load", func(string) Picture { return Picture{640} }))
	check(server.Register("describe", func(o Options) string { return fmt.Sprint(o.Lang, " ", o.Image.Width) }))
	r := mpreg.NewRequest()

	img := r.Add("load", "party.jpg")
	r.Add("describe", Options{Lang: "en"}).Put("image", img)

	resp, err := client.Do(ctx, r)
	fmt.Println(resp.Results, err)
	// Output: map[describe:"en 640"] <nil>
}

func Example_key() {
	server, client, stop := serve(mpreg.Config{})
	defer stop()
	check(server.Register("user", func(name string) map[string]any { return map[string]any{"id": 7, "name": name} }))
	check(server.Register("cart", func(id int) string { return fmt.Sprint("the cart of ", id) }, "zone=a"))
	r := mpreg.NewRequest()

	user := r.Add("user", "ada")
	cart := r.Add("cart", user.Field("id")).Key(user.Field("id")).Prefer("zone=a")

	resp, err := client.Do(ctx, r)
	check(err)
	fmt.Println(mpreg.Get[string](resp, cart))
	// Output: the cart of 7 <nil>
}

func Example_page() {
	server, client, stop := serve(mpreg.Config{})
	defer stop()
	for _, shard := range []string{"shard=0", "shard=1"} {
		check(server.Register("search", func(ctx context.Context, q string) []string {
			return []string{q + " in " + mpreg.InfoFromContext(ctx).Locs[0]}
		}, shard))
	}
	check(server.Register("rank", func(hits [][]string) []string { return slices.Concat(hits...) }))
	check(server.Register("ads", func(ctx context.Context, _ string) ([]string, error) {
		<-ctx.Done() // too slow
		return nil, ctx.Err()
	}))
	check(server.Register("page", func(hits, ads []string) string { return strings.Join(slices.Concat(hits, ads), ", ") }))
	r := mpreg.NewRequest()

	hits := r.Add("search", "go").AtEach("shard=*")
	best := r.Add("rank", hits)

	ads := r.Add("ads", "go").Optional(50*time.Millisecond, []string{})
	page := r.Add("page", best, ads)

	resp, err := client.Do(ctx, r)
	check(err)
	fmt.Println(mpreg.Get[string](resp, page))
	fmt.Println(errors.Is(resp.Err(ads), mpreg.DeadlineExceeded), resp.Missing(hits))
	// Output:
	// go in shard=0, go in shard=1 <nil>
	// true []
}
