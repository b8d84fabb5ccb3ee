package main

import (
	"fmt"
	"slices"

	"github.com/mpreg/mpreg"
)

// streams holds that items come in order and whole, more of them than may be under way.
func (k *checks) streams(c *mpreg.Client, node string) {
	const n = 300
	want := make([]int, n)
	for i := range want {
		want[i] = i
	}
	var got []int
	for x, err := range mpreg.Stream[int](k.ctx, c, "count", n) {
		if err != nil {
			k.report("a stream", err, nil)
		}
		got = append(got, x)
	}
	equal(k, "a stream", got, nil, want)
	got, err := mpreg.Call[[]int](k.ctx, c, "count", 3)
	equal(k, "a stream as a list", got, err, want[:3])

	var letters []string
	var last error
	for x, err := range mpreg.Stream[string](k.ctx, c, "broken") {
		if last = err; err == nil {
			letters = append(letters, x)
		}
	}
	equal(k, "a stream that fails", letters, nil, []string{"a", "b", "c"})
	k.fails("a stream that fails", last, failure{2002, "no more letters", "broken", node, mpreg.ExecutedYes})

	for x, err := range mpreg.Stream[int](k.ctx, c, "count", 1<<40) { // without an end, nearly
		if err != nil || x == 100 {
			equal(k, "a stream that is left", x, err, 100)
			break
		}
	}
}

// events holds what is told of a call while it runs.
func (k *checks) events(c *mpreg.Client, node string) {
	info, err := mpreg.Call[seen](k.ctx, c, "seen")
	if err != nil {
		k.report("events", err, nil)
		return
	}
	var got []string
	told := mpreg.OnEvent(func(e mpreg.Event) {
		got = append(got, fmt.Sprint(e.Kind, " ", e.Function, " at ", e.NodeID))
	})
	if _, err := c.With(told).Call(k.ctx, "fail"); err == nil {
		k.report("events", nil, "boom")
	}
	_, err = c.With(told).Call(k.ctx, "add", 1, 2)
	equal(k, "events", got, err, []string{
		"started fail at " + info.NodeID, "failed fail at " + info.NodeID,
		"started add at " + info.NodeID, "finished add at " + info.NodeID,
	})
	if info.Node != node {
		k.report("events", info.Node, node)
	}
}

// graph holds what a request of several commands at several nodes gives.
func (k *checks) graph() {
	r := mpreg.NewRequest().IncludeSummary()
	first := r.Add("add", 1, 2).At(k.here).Named("first")
	second := r.Add("add", first, first).At(k.there).Named("second")
	info := r.Add("seen").At(k.there)
	text := r.Add("train", info.Field("Node"), mpreg.Kwargs{"lr": 1, "epochs": second}).At(k.here)
	r.Return(second)
	response, err := k.client.Do(k.ctx, r)
	if err != nil {
		k.report("a graph", err, nil)
		return
	}
	sum, err := mpreg.Get[int](response, second)
	equal(k, "a command of a graph", sum, err, 6)
	said, err := mpreg.Get[string](response, text)
	equal(k, "the end of a graph", said, err, k.there+" lr=1 epochs=6")
	equal(k, "the levels of a graph", len(response.Summary.Levels), nil, 3)

	written, err := mpreg.ParseRequest([]byte(`{"cmds":[{"name":"a","fun":"add","args":[1,2]},{"name":"b","fun":"join","args":["x","y"]}]}`))
	if err == nil {
		response, err = k.client.Do(k.ctx, written)
	}
	if err != nil {
		k.report("a request as it is on the wire", err, nil)
		return
	}
	equal(k, "a request as it is on the wire", response.Results["a"].String()+response.Results["b"].String(), nil, `3"[x y]"`)
}

// largeDigest is the SHA-256 of the 4 MiB of blob, computed by another program.
const largeDigest = "7e0fe422759d92efea68c7b80de9dc5ba4317aa8b0d53c21b80d790ca31e95b8"

// large holds that a result of several MiB stays at the node that made it, and gets
// from there to the one that needs it.
func (k *checks) large(from, to string) {
	const size = 4 << 20
	maker, err := mpreg.Call[seen](k.ctx, k.client.With(mpreg.At(from)), "seen")
	if err != nil {
		k.report("large results", err, nil)
		return
	}
	r := mpreg.NewRequest().ReturnIntermediate()
	data := r.Add("blob", size).At(from).Named("data")
	digest := r.Add("digest", data).At(to)
	response, err := k.client.Do(k.ctx, r)
	if err != nil {
		k.report("large results", err, nil)
		return
	}
	got, err := mpreg.Get[string](response, digest)
	equal(k, "a large result from "+from+" to "+to, got, err, largeDigest)
	var kept struct {
		Node string `json:"node"`
		Size int    `json:"size"`
	}
	err = response.Levels[0].Results["data"].Decode(&kept)
	equal(k, "where a large result stays", kept.Node, err, maker.NodeID)
	if !slices.Contains([]int{size + 5, (size+2)/3*4 + 2}, kept.Size) { // CBOR, and base64 in quotes
		k.report("the size of a large result", kept.Size, size)
	}
}
