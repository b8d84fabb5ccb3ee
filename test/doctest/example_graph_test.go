package doctest_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/mpreg/mpreg"
)

// These examples back docs/guides/call-graphs.md.

// serveImageGuide runs a node with the functions of a small image pipeline.
func serveImageGuide() (*mpreg.Client, func()) {
	server, client, stop := serve(mpreg.Config{Name: "a"})
	check(server.Register("decode", func(raw []byte) string { return string(raw) }))
	check(server.Register("classify", func(img string) map[string]any {
		return map[string]any{"label": strings.TrimRight(img, "0123456789"), "score": 0.9}
	}))
	check(server.Register("caption", func(label, img string) string { return img + " is a " + label }))
	return client, stop
}

func Example_guideCallGraph() {
	client, stop := serveImageGuide()
	defer stop()

	run := func(raw []byte) (string, error) {
		r := mpreg.NewRequest()
		img := r.Add("decode", raw)
		class := r.Add("classify", img)                        // uses the result of decode
		caption := r.Add("caption", class.Field("label"), img) // uses one field of a result

		resp, err := client.Do(ctx, r)
		if err != nil {
			return "", err
		}
		return mpreg.Get[string](resp, caption)
	}

	fmt.Println(run([]byte("cat7")))
	// Output: cat7 is a cat <nil>
}

func Example_guideReturn() {
	client, stop := serveImageGuide()
	defer stop()
	r := mpreg.NewRequest()
	img := r.Add("decode", []byte("dog3"))
	r.Add("classify", img)

	resp, err := client.Do(ctx, r)
	check(err)
	_, err = mpreg.Get[string](resp, img)
	fmt.Println(errors.Is(err, mpreg.NotFound))

	resp, err = client.Do(ctx, r.Return(img))
	check(err)
	fmt.Println(mpreg.Get[string](resp, img))
	// Output:
	// true
	// dog3 <nil>
}

func Example_guidePut() {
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
	check(err)
	fmt.Println(resp.Results)
	// Output: map[describe:"en 640"]
}

func Example_guideOptional() {
	server, client, stop := serve(mpreg.Config{})
	defer stop()
	check(server.Register("search", func(q string) []string { return []string{q + ".dev"} }))
	check(server.Register("ads", func(ctx context.Context, _ string) ([]string, error) {
		<-ctx.Done() // never responds in time
		return nil, ctx.Err()
	}))
	check(server.Register("page", func(hits, ads []string) string { return fmt.Sprint(hits, ads) }))
	r := mpreg.NewRequest()

	hits := r.Add("search", "go")
	ads := r.Add("ads", "go").Optional(50*time.Millisecond, []string{})
	page := r.Add("page", hits, ads)

	resp, err := client.Do(ctx, r)
	check(err)
	fmt.Println(mpreg.Get[string](resp, page))
	fmt.Println(errors.Is(resp.Err(ads), mpreg.DeadlineExceeded))
	// Output:
	// [go.dev] [] <nil>
	// true
}

func Example_guideEvents() {
	client, stop := serveImageGuide()
	defer stop()
	r := mpreg.NewRequest()
	r.Add("classify", r.Add("decode", []byte("dog3")))

	progress := mpreg.OnEvent(func(e mpreg.Event) {
		fmt.Println(e.Kind, e.Command) // "started decode", "finished decode", ...
	})
	resp, err := client.With(progress).Do(ctx, r)

	check(err)
	fmt.Println(resp.Results)
	// Output:
	// started decode
	// finished decode
	// started classify
	// finished classify
	// map[classify:{"label":"dog","score":0.9}]
}
