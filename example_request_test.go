package mpreg_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/mpreg/mpreg"
)

// A command used as an argument is replaced by its result. All four commands are sent in one
// request, and each runs as soon as its inputs are ready.
func ExampleRequest() {
	node, stop := startNode(map[string]any{
		"words": strings.Fields,
		"join":  strings.Join,
		"count": func(words []string) int { return len(words) },
		"title": func(text string, words int) string { return fmt.Sprintf("%s (%d words)", text, words) },
	})
	defer stop()
	client := mpreg.NewClient(node.URL())
	defer client.Close()

	r := mpreg.NewRequest()
	words := r.Add("words", "on  the   origin of species")
	text := r.Add("join", words, " ")
	count := r.Add("count", words)
	title := r.Add("title", text, count)

	resp, err := client.Do(context.Background(), r)
	if err != nil {
		fmt.Println(err)
		return
	}
	fmt.Println(mpreg.Get[string](resp, title))
	// Output: on the origin of species (5 words) <nil>
}

// By default, a response holds only the results that no other command uses. Return adds
// intermediate results.
func ExampleRequest_Return() {
	node, stop := startNode(map[string]any{
		"square": func(n int) int { return n * n },
	})
	defer stop()

	r := mpreg.NewRequest()
	nine := r.Add("square", 3)
	r.Add("square", nine).Named("leaf")
	r.Return(nine)

	resp, err := node.Client().Do(context.Background(), r)
	if err != nil {
		fmt.Println(err)
		return
	}
	fmt.Println(mpreg.Get[int](resp, nine))
	fmt.Println(resp.Results["leaf"])
	// Output:
	// 9 <nil>
	// 81
}

// An argument can refer to one field of a result. The function receives only that field.
func ExampleCommand_Field() {
	type picture struct {
		Size  [2]int   `json:"size"`
		Faces []string `json:"faces"`
	}
	node, stop := startNode(map[string]any{
		"look":  func(name string) picture { return picture{[2]int{640, 480}, []string{"Ada", "Alan"}} },
		"greet": func(who string, width int) string { return fmt.Sprintf("Hello %s, you are on %d pixels", who, width) },
	})
	defer stop()

	r := mpreg.NewRequest()
	seen := r.Add("look", "party.jpg")
	r.Add("greet", seen.Field("faces", 0), seen.Field("size", 0))

	resp, err := node.Client().Do(context.Background(), r)
	if err != nil {
		fmt.Println(err)
		return
	}
	fmt.Println(resp.Results["greet"])
	// Output: "Hello Ada, you are on 640 pixels"
}

// A typed struct field cannot hold a command. Put names the field that receives the result.
func ExampleCommand_Put() {
	type picture struct {
		Width int `json:"width"`
	}
	type options struct {
		Lang  string  `json:"lang"`
		Image picture `json:"image"`
	}
	node, stop := startNode(map[string]any{
		"load":     func(name string) picture { return picture{640} },
		"describe": func(o options) string { return fmt.Sprintf("%s: %d pixels", o.Lang, o.Image.Width) },
	})
	defer stop()

	r := mpreg.NewRequest()
	img := r.Add("load", "party.jpg")
	r.Add("describe", options{Lang: "en"}).Put("image", img)

	resp, err := node.Client().Do(context.Background(), r)
	if err != nil {
		fmt.Println(err)
		return
	}
	fmt.Println(resp.Results["describe"])
	// Output: "en: 640 pixels"
}

// Results can be used anywhere within an argument, for example in a list or a map. Each
// command can have its own locs.
func ExampleCommand_At() {
	node, stop := startNode(map[string]any{
		"total": func(sales map[string]int) int { return sales["north"] + sales["south"] },
	})
	defer stop()
	for loc, sold := range map[string]int{"north": 30, "south": 12} {
		if err := node.Register("sold", func() int { return sold }, loc); err != nil {
			fmt.Println(err)
			return
		}
	}

	r := mpreg.NewRequest()
	total := r.Add("total", map[string]any{
		"north": r.Add("sold").At("north"),
		"south": r.Add("sold").At("south"),
	})

	resp, err := node.Client().Do(context.Background(), r)
	if err != nil {
		fmt.Println(err)
		return
	}
	fmt.Println(mpreg.Get[int](resp, total))
	// Output: 42 <nil>
}

// ParseRequest parses the JSON format that clients in other languages send. In it, a string
// that equals the name of another command refers to that command's result.
func ExampleParseRequest() {
	node, stop := startNode(map[string]any{
		"upper": strings.ToUpper,
	})
	defer stop()

	r, err := mpreg.ParseRequest([]byte(`{"cmds": [
		{"name": "first",  "fun": "upper", "args": ["hi there!"]},
		{"name": "second", "fun": "echos", "args": ["first", "and me too"]}
	]}`))
	if err != nil {
		fmt.Println(err)
		return
	}
	resp, err := node.Client().Do(context.Background(), r)
	if err != nil {
		fmt.Println(err)
		return
	}
	fmt.Println(resp.Results)
	// Output: map[second:["HI THERE!","and me too"]]
}

// Calls with the same key go to the same node, which can therefore cache data for that key.
// Prefer falls back to any provider if none has the loc.
func ExampleKey() {
	visits := make(map[string]int)
	node, stop := startNode(map[string]any{
		"visit": func(user string) int { visits[user]++; return visits[user] },
	})
	defer stop()

	client := node.Client().With(mpreg.Key("ada"), mpreg.Prefer("zone=a"))
	for range 2 {
		fmt.Println(mpreg.Call[int](context.Background(), client, "visit", "ada"))
	}
	// Output:
	// 1 <nil>
	// 2 <nil>
}

// This search fans out to every shard. The function reads its shard from the context.
func ExampleCommand_AtEach() {
	node, stop := startNode(nil)
	defer stop()
	search := func(ctx context.Context, word string) string {
		return word + " in " + mpreg.InfoFromContext(ctx).Shard
	}
	if err := node.Register("search", search, "shard=0", "shard=1", "shard=2"); err != nil {
		fmt.Println(err)
		return
	}

	r := mpreg.NewRequest()
	hits := r.Add("search", "go").AtEach("shard=*").RequireShards(3)

	resp, err := node.Client().Do(context.Background(), r)
	if err != nil {
		fmt.Println(err)
		return
	}
	fmt.Println(mpreg.Get[[]string](resp, hits))
	// Output: [go in shard=0 go in shard=1 go in shard=2] <nil>
}

// The slow part of a page is replaced by a fallback. Response.Err reports why.
func ExampleCommand_Optional() {
	node, stop := startNode(map[string]any{
		"title": func() string { return "News" },
		"ads": func(ctx context.Context) (string, error) {
			<-ctx.Done() // it takes too long
			return "", ctx.Err()
		},
	})
	defer stop()

	r := mpreg.NewRequest()
	ads := r.Add("ads").Optional(10*time.Millisecond, "no ads")
	page := r.Add("echos", r.Add("title"), ads)

	resp, err := node.Client().Do(context.Background(), r)
	if err != nil {
		fmt.Println(err)
		return
	}
	fmt.Println(mpreg.Get[[]string](resp, page))
	fmt.Println(errors.Is(resp.Err(ads), mpreg.DeadlineExceeded))
	// Output:
	// [News no ads] <nil>
	// true
}

// A large intermediate result stays on the node that produced it. Here it moves directly from
// the node that runs load to the node that runs count, bypassing the coordinator.
func Example_largeIntermediate() {
	entry, stopEntry := startPeer(mpreg.Config{Name: "entry"}, nil)
	defer stopEntry()
	peers := []string{entry.URL()}
	store, stopStore := startPeer(mpreg.Config{Name: "store", Peers: peers}, map[string]any{
		"load": func(n int) string { return strings.Repeat("data ", n) },
	})
	defer stopStore()
	worker, stopWorker := startPeer(mpreg.Config{Name: "worker", Peers: peers}, map[string]any{
		"count": func(text string) int { return len(strings.Fields(text)) },
	})
	defer stopWorker()

	names := map[string]string{store.ID(): store.Name(), worker.ID(): worker.Name()}
	client := mpreg.NewClient(entry.URL(),
		mpreg.WaitForRoute(), mpreg.Timeout(time.Minute), // entry may not have discovered the other nodes yet
		mpreg.OnEvent(func(e mpreg.Event) {
			if e.Kind == mpreg.CommandFinished {
				fmt.Println(e.Function, "at", names[e.NodeID], "made", e.Bytes, "bytes")
			}
		}))
	defer func() { _ = client.Close() }()

	r := mpreg.NewRequest()
	count := r.Add("count", r.Add("load", 200_000))
	resp, err := client.Do(context.Background(), r)
	if err != nil {
		fmt.Println(err)
		return
	}
	fmt.Println(mpreg.Get[int](resp, count))
	// Output:
	// load at store made 1000002 bytes
	// count at worker made 6 bytes
	// 200000 <nil>
}

// OnEvent reports the progress of each command while the request runs.
func ExampleOnEvent() {
	node, stop := startNode(map[string]any{
		"upper": strings.ToUpper,
		"words": strings.Fields,
	})
	defer stop()
	client := mpreg.NewClient(node.URL())
	defer client.Close()

	r := mpreg.NewRequest()
	upper := r.Add("upper", "one node, one client")
	r.Add("words", upper)
	_, err := client.With(mpreg.OnEvent(func(e mpreg.Event) {
		fmt.Println(e.Command, e.Kind, e.Bytes)
	})).Do(context.Background(), r)
	fmt.Println(err)
	// Output:
	// upper started 0
	// upper finished 22
	// words started 0
	// words finished 30
	// <nil>
}
