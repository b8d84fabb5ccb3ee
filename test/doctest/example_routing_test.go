package doctest_test

import (
	"context"
	"errors"
	"fmt"

	"github.com/mpreg/mpreg"
)

// These examples back docs/guides/routing.md.

func Example_guideLocs() {
	server, client, stop := serve(mpreg.Config{})
	defer stop()
	small := func(x int) string { return fmt.Sprint("small ", x) }
	large := func(x int) string { return fmt.Sprint("large ", x) }
	x := 1

	server.MustRegister("predict", small, "model-a")
	server.MustRegister("predict", large, "model-b", "gpu")

	y, err := mpreg.Call[string](ctx, client.With(mpreg.At("gpu")), "predict", x) // runs large

	fmt.Println(y, err)
	fmt.Println(mpreg.Call[string](ctx, client, "predict", x))
	_, err = client.With(mpreg.At("model-a", "gpu")).Call(ctx, "predict", x)
	fmt.Println(errors.Is(err, mpreg.Unavailable))
	// Output:
	// large 1 <nil>
	// small 1 <nil>
	// true
}

func Example_guideKey() {
	server, client, stop := serve(mpreg.Config{})
	defer stop()
	check(server.Register("user", func(name string) map[string]any { return map[string]any{"id": 42, "name": name} }))
	check(server.Register("cart", func(id int) string { return fmt.Sprint("cart ", id) }))
	userID := 42

	cart, err := client.With(mpreg.Key(userID)).Call(ctx, "cart", userID)

	fmt.Println(cart, err)
	r := mpreg.NewRequest()

	user := r.Add("user", "ada")
	r.Add("cart", user.Field("id")).Key(user.Field("id"))

	resp, err := client.Do(ctx, r)
	check(err)
	fmt.Println(resp.Results)
	// Output:
	// "cart 42" <nil>
	// map[cart:"cart 42"]
}

func Example_guideAtResult() {
	server, client, stop := serve(mpreg.Config{})
	defer stop()
	check(server.Register("best", func(string) map[string]string { return map[string]string{"name": "south"} }))
	for _, name := range []string{"north", "south"} {
		check(server.Register("reserve", func(item string) string { return item + " in the " + name }, "warehouse="+name))
	}

	r := mpreg.NewRequest()
	best := r.Add("best", "tea")
	r.Add("reserve", "tea").AtResult("warehouse", best.Field("name")) // runs at warehouse=NAME

	resp, err := client.Do(ctx, r)
	check(err)
	fmt.Println(resp.Results["reserve"])
	// Output: "tea in the south"
}

func Example_guidePrefer() {
	server, client, stop := serve(mpreg.Config{Name: "b", Resources: []string{"zone=b"}})
	defer stop()
	check(server.Register("whoami", func(ctx context.Context) string { return mpreg.InfoFromContext(ctx).Node }))

	nearby := client.With(mpreg.Prefer("zone=a"))

	fmt.Println(mpreg.Call[string](ctx, nearby, "whoami")) // no node is in zone a

	name, err := mpreg.Call[string](ctx, client.With(mpreg.OnNode("b")), "whoami")

	fmt.Println(name, err)
	// Output:
	// b <nil>
	// b <nil>
}
