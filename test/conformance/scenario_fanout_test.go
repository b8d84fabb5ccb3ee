package conformance_test

import (
	"errors"
	"slices"
	"strings"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/internal/testkit"
)

// forEach makes cmd map over the list that one of its arguments refers to.
func forEach(cmd command, place string) command {
	cmd.ForEach = []string{place}
	return cmd
}

// atEach returns a command that calls a function at each shard, and requires all of [shards].
func atEach(fun string, patterns ...string) command {
	return command{Name: "each", Fun: fun, AtEach: patterns, RequireShards: len(shards)}
}

// atAny is like atEach for a command that accepts a partial answer.
func atAny(fun string, patterns ...string) command {
	return command{Name: "each", Fun: fun, AtEach: patterns, Optional: &optional{Fallback: encode("?")}}
}

// wantLeftOut checks the entries of left_out in any order. Each is written as "NAME LOC CODE".
func (c *cell) wantLeftOut(got response, want ...string) {
	c.Helper()
	var entries []string
	for _, out := range got.LeftOut {
		entries = append(entries, out.Name+" "+out.Loc+" "+out.Err.Code.String())
	}
	slices.Sort(entries)
	c.wantJSON(entries, want)
}

func mapOverResult(c *cell) {
	got := c.do(graph(
		step("row", "identity", map[string]any{"counts": []int{3, 1, 2}, "none": []int{}}),
		forEach(step("words", "repeat", "x", ref{"row", "counts"}), "/args/1"),
		step("joined", "join", ref{"words"}, joinOptions{"-"}),
		forEach(step("doubled", "repeat", ref{"words"}, 2), "/args/0"),
		forEach(step("empty", "identity", ref{"row", "none"}), "/args/0"),
	))
	c.wantJSON(got, parseResults([]byte(`{"joined":"xxx-x-xx","doubled":["xxxxxx","xx","xxxx"],"empty":[]}`)))
}

func mapOverFields(c *cell) {
	words := step("words", "repeat", ref{"rows"}, ref{"rows"})
	words.ForEach = []string{"/args/0", "/args/1"}
	words.ItemPaths = map[string][]string{"/args/0": {"text"}, "/args/1": {"counts", "1"}}
	rows := []map[string]any{{"text": "a", "counts": []int{0, 2}}, {"text": "b", "counts": []int{0, 3}}}
	c.wantJSON(c.do(graph(step("rows", "identity", rows), words)), parseResults([]byte(`{"words":["aa","bbb"]}`)))
}

func mapOverLargeResults(c *cell) {
	const size = 65 << 10
	c.wantResult(c.do(graph(
		step("letters", "identity", []string{"a", "b"}),
		forEach(step("large", "repeat", ref{"letters"}, size), "/args/0"),
		forEach(step("copies", "identity", ref{"large"}), "/args/0"),
		step("joined", "join", ref{"copies"}, joinOptions{"-"}),
	)), strings.Repeat("a", size)+"-"+strings.Repeat("b", size))
}

// mergeRows is a graph that passes each row through a fan-out, and joins the field "text" of the results.
func mergeRows(rows ...any) request {
	joined := step("joined", "join", ref{"copies"}, joinOptions{"-"})
	joined.ItemPaths = map[string][]string{"/args/0": {"text"}}
	return graph(step("rows", "identity", append([]any{}, rows...)), forEach(step("copies", "identity", ref{"rows"}), "/args/0"), joined)
}

// paddedRow returns a result whose size decides whether it stays on its node.
func paddedRow(key, text string, padding int) map[string]string {
	return map[string]string{key: text, "padding": strings.Repeat("p", padding)}
}

func mergeFields(c *cell) {
	c.wantResult(c.do(mergeRows()), "")
	for _, padding := range []int{0, 65 << 10} {
		c.wantResult(c.do(mergeRows(paddedRow("text", "a", padding), paddedRow("text", "b", 0), paddedRow("text", "c", padding))), "a-b-c")
	}
}

func mergeMissingField(c *cell) {
	for _, padding := range []int{0, 65 << 10} {
		got := c.do(mergeRows(paddedRow("text", "a", 0), paddedRow("other", "b", padding)))
		c.wantError(got, mpreg.InvalidArgument, no)
		c.wantDetails(got, details{"command": "joined", "path": []string{"text"}})
	}
}

func mergeFallback(c *cell) {
	merged := step("merged", "identity", ref{"each"})
	merged.ItemPaths = map[string][]string{"/args/0": {"text"}}
	for _, want := range []any{"?", nil} {
		failing := atAny("last-loc", "shard=z")
		if want != nil {
			failing.Optional.Fallback = encode(map[string]any{"text": want})
		}
		c.wantResult(c.do(graph(failing, merged)), []any{want})
	}
}

// mapWithFailure maps over a list whose second element makes the function panic.
func mapWithFailure() request {
	return graph(
		step("counts", "identity", []int{1, -1, 2}),
		forEach(step("words", "repeat", "x", ref{"counts"}), "/args/1"),
	)
}

func mapFails(c *cell) {
	got := c.do(mapWithFailure())
	c.wantError(got, c.panicCode(), yes)
	c.wantDetails(got, details{"command": "words[1]", "function": "repeat"})
}

func elementFallback(c *cell) {
	r := mapWithFailure()
	r.commands[1].Optional = &optional{Fallback: encode("?")}
	got := c.do(r)
	c.wantResult(got, []string{"x", "?", "xx"})
	c.wantLeftOut(got, "words 1 "+c.panicCode().String())
}

func shardList(c *cell) {
	got := c.do(graph(atEach("last-loc", "shard=c", "shard=*")))
	want := []string{"shard=c", "shard=a", "shard=b"}
	c.wantResult(got, want)
	c.wantJSON(got.Shards, map[string][]string{"each": want})
	c.wantLeftOut(got)
}

// onlyCallersLocs has nodes with a default preference, which routing adds to a call's locs.
func onlyCallersLocs(c *cell) {
	c.ownCluster(mpreg.Config{Prefer: []string{"zone=a"}})
	p := c.newProbe()
	_, running := c.startRunning(call("block", p.key), p)
	if locs := running.host.info(running.ctx).Locs; len(locs) > 0 {
		c.Errorf("the function sees the locs %q, want none", locs)
	}
}

func ownShard(c *cell) {
	c.wantResult(c.do(graph(atEach("shard", "shard=*"))), shards)
	c.wantResult(c.do(call("shard")), "")
}

func plainFanOut(c *cell) {
	cmd := atEach("last-loc", "shard=c", "shard=*")
	cmd.Name = cmd.Fun
	c.wantResult(c.do(graph(cmd)), []string{"shard=c", "shard=a", "shard=b"})
}

func requireShards(c *cell) {
	cmd := atEach("last-loc", "shard=*")
	c.wantResult(c.do(graph(cmd)), shards)
	cmd.RequireShards++
	got := c.do(graph(cmd))
	c.wantError(got, mpreg.Unavailable, no)
	c.wantDetails(got, details{"required_shards": cmd.RequireShards})
}

func shardFallback(c *cell) {
	got := c.do(graph(atAny("last-loc", "shard=a", "shard=z", "spare=*")))
	c.wantResult(got, []string{"shard=a", "?"})
	c.wantJSON(got.Shards, map[string][]string{"each": {"shard=a", "shard=z"}})
	c.wantLeftOut(got, "each shard=z unavailable", "each spare=* unavailable")
}

func missingShard(c *cell) {
	c.ownCluster(mpreg.Config{})
	doomed := c.addNode(settings{}, false)
	testkit.Must(c, doomed.Register("last-loc", func() string { return "" }, "shard=lost"))
	c.awaitCatalogs()
	c.crashPeer(doomed)

	got := c.do(graph(atAny("last-loc", "shard=*")))
	c.wantResult(got, shards)
	c.wantLeftOut(got, "each shard=lost unavailable")
	c.wantJSON(c.entry.Status().MissingShards, 1)

	got = c.do(graph(atEach("last-loc", "shard=*")))
	c.wantError(got, mpreg.Unavailable, no)
	c.wantDetails(got, details{"missing_shards": []string{"shard=lost"}})
}

func stoppedShard(c *cell) {
	c.ownCluster(mpreg.Config{})
	// The caller contacts a node that knows of the provider only from gossip.
	coordinator := c.addNode(settings{}, false)
	testkit.Must(c, coordinator.Register("last-loc", func() string { return "kept" }, "shard=kept"))
	c.awaitCatalogs()
	e := c.endpoint(callerToken)
	e.urls = []string{coordinator.URL()}
	e.node = coordinator.Server
	c.connect(e)
	c.host.drain(c.T)
	testkit.Eventually(c, "the shards have no provider", func() bool {
		_, err := coordinator.Client().With(mpreg.At("shard=a")).Call(c.ctx, "last-loc")
		e, ok := errors.AsType[*mpreg.Error](err)
		return ok && e.Code == mpreg.Unavailable && e.Node == coordinator.Name() && e.Details["hop"] == nil
	})

	cmd := atAny("last-loc", "shard=*")
	got := c.do(graph(cmd))
	c.wantResult(got, []string{"kept"})
	c.wantLeftOut(got, "each shard=a unavailable", "each shard=b unavailable", "each shard=c unavailable")
	for _, cmd.RequireShards = range []int{1, 2} {
		c.wantError(c.do(graph(cmd)), mpreg.Unavailable, no)
	}
}
