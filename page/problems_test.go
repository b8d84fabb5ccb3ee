package page_test

import (
	"testing"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/internal/testkit"
	"github.com/mpreg/mpreg/internal/testkit/nodetest"
	"github.com/mpreg/mpreg/page"
)

const (
	// defineError defines error(function, code, message, node, secondsAgo, count) in a script.
	defineError = `const error = (name, code, message, node, age = 0, count = 1) =>
		({code, error: {function: name, message, node, count, time: new Date(Date.now() - 1000 * age).toISOString()}});`
	errorMessages = `[...document.querySelectorAll("#errors .message code")].map((e) => e.textContent).join("; ")`
)

// problem is an expression for one part of the current problem that contains a text.
func problem(text, part string) string {
	return find("#problems li:not(.ended)", text) + "?.querySelector(" + quoted(part) + ")?.textContent"
}

// TestProblems checks that simultaneous faults are told apart, and that their problems end with them.
func TestProblems(t *testing.T) {
	scenarios(t, map[string]func(*browser){
		"failures on one node and rejected calls on all": func(b *browser) {
			b.script(defineError + `const rejected = (node) => error("pay", 1006, "want 1 argument", node);
				start("a", [{name: "pay", locs: [], errors: 30, rejected: 20}], {errors: [rejected("b"), rejected("c"), error("pay", 1003, "card refused", "b", 1)]});
				start("b", [{name: "pay", locs: [], took: took(10, 20), failed: 10}]);
				start("c", [{name: "pay", locs: [], took: took(10, 20)}]);`)
			b.await(currentProblems, "pay fails on b")
			b.expect(problem("fails on", "code"), "card refused")
			b.script(`nodes.a.growth = []; nodes.b.growth[0].failed = 0;`)
			b.await(currentProblems, "")
		},
		"a dependency that fails after its caller": func(b *browser) {
			b.script(`const failing = (name) => ({name, locs: [], took: took(20), failed: 20, errors: 20});
				start("a", [failing("checkout")]);`)
			b.await(currentProblems, "checkout fails on a")
			b.script(`start("b", [{name: "stock", locs: [], took: took(20), failed: 20, errors: 20, callers: ["checkout"]}]);`)
			b.await(`document.querySelector("#problems li:first-child + li.effect a")?.textContent`, "checkout fails on a")
			b.sees("#alarm", "1 problem")
			b.script(`nodes.a.growth = []; nodes.b.growth = [];`)
			b.await(currentProblems, "")
		},
		"a worker that crashed": func(b *browser) {
			b.script(`const report = (lost, lost_ms) => [{name: "f", locs: ["s=6"], lost, lost_node: "g", lost_ms}];
				start("a", report("unregistered", 14990)); start("g", report("disconnected", 15000)); start("z", report("unregistered", 14980));`)
			b.sees("#problems li.critical", "Last provider: a worker on g disconnected 15 s ago.")
			b.await(currentProblems, "f has no provider at s=6")
			b.script(`for (const node of Object.values(nodes)) node.growth = [{name: "f", locs: ["s=6"], took: took(2)}];`)
			b.await(currentProblems, "")
		},
		"unknown names": func(b *browser) {
			b.script(defineError + `const junk = ["j1", "j2", "j3", "j4", "j5"];
				start("a", [{name: "pay", locs: [], took: took(20), failed: 16, errors: 16},
					...["", ...junk].map((name) => ({name, locs: [], errors: 2, unroutable: 2}))], {
					errors: [...junk.map((name, i) => error(name, i % 2 ? 1001 : 1012, name, "a", 5 - i)),
						error("pay", 1003, "first", "a", 9), error("pay", 1003, "second", "a", 8), error("pay", 1003, "repeated", "a", 10, 7)]});`)
			b.await(`[...document.querySelectorAll("#problems a")].map((e) => e.textContent).join("; ")`, "pay fails on a; Calls to unknown functions")
			b.await(problem("unknown", "p"), "6.0 calls/s fail. No node has registered j1, j2, j3 and 2 more.")
			b.expect(problem("unknown", "code"), "j5")
			b.expect(errorMessages, "repeated; second; first; j5; j4; j3; j2; j1")
			b.script(`nodes.a.growth = [{name: "j1", locs: [], errors: 6, unroutable: 6}];`)
			b.await(currentProblems, "j1 is unknown")
			b.script(`nodes.a.growth = [];`)
			b.await(currentProblems, "")
			b.expect(`document.querySelectorAll("#problems li").length`, "2")
		},
		"a node that died, restarted and left": func(b *browser) {
			b.script(`start("c", [], {state: "dead"});`)
			b.await(currentProblems, "Node c is dead")
			b.script(`nodes.first = nodes.c; start("c", [], {state: "left"});
				nodes.a.growth = [{name: "f", locs: [], lost: "left", lost_node: "c", lost_ms: 5000}];`)
			b.await(currentProblems, "f has no provider")
			b.expect(`document.querySelector("#summary").innerText.includes("dead")`, "false")
			b.script(`nodes.second = nodes.c; start("c", [], {state: "dead"});`)
			b.await(currentProblems, "Node c is dead; f has no provider")
		},
		"shards that were lost for different reasons": func(b *browser) {
			b.script(`const shard = (loc, lost, lost_node, lost_ms) => ({name: "f", locs: [loc], lost, lost_node, lost_ms});
				start("a", [shard("s=3", "left", "b", 50000), shard("s=4", "left", "c", 40000), shard("s=5", "left", "c", 40000),
					shard("s=6", "unregistered", "a", 15000)]);`)
			b.await(currentProblems, "f has no provider at s=3, s=4, s=5; f has no provider at s=6")
			b.expect(problem("s=4", "p"), "Last providers: b left 50 s ago, c left 40 s ago.")
			b.expect(problem("s=6", "p"), "Last provider: unregistered on a 15 s ago, or its worker stopped.")
			b.expect(find("#functions tbody tr", "4 shards")+`.querySelectorAll(".badge").length`, "1")
			b.script(`nodes.a.growth = nodes.a.growth.map(({name, locs}) => ({name, locs, took: took(2)}));`)
			b.await(currentProblems, "")
		},
	})
}

// TestRejectedCallsHaveNoLatency checks that rejections make a function look neither fast nor broken on its node.
func TestRejectedCallsHaveNoLatency(t *testing.T) {
	b := openFastBrowser(t)
	s := nodetest.NewServer(t, mpreg.Config{Name: "solo"})
	testkit.Must(t, s.Register("pay", mpreg.Func(func(string) error { return nil })))
	page.Add(s)
	nodetest.Run(t, s)
	client := nodetest.Connect(t, s.URL())
	b.open(home(s))
	median := ""
	testkit.Eventually(t, "the rejections are shown", func() bool {
		_, _ = client.Call(t.Context(), "pay", "card", "surplus")
		median = b.eval(currentProblems + ` === "pay rejects calls" && ` + cells("#functions", "pay", "Median"))
		return median != "false"
	})
	if median != "–" {
		t.Errorf("the median is %s, although no call has run", median)
	}
}

// TestSignaturesThatReadTheSame has two versions of a parameter's type, which only mpreg.describe tells apart.
func TestSignaturesThatReadTheSame(t *testing.T) {
	b := openFastBrowser(t)
	current := nodetest.NewServer(t, mpreg.Config{Name: "new"})
	{
		type order struct{ Cents int }
		current.MustRegister("pay", func(order) {}, "shard=1")
	}
	page.Add(current)
	nodetest.Run(t, current)
	old := nodetest.NewServer(t, mpreg.Config{Name: "old", Peers: []string{current.URL()}})
	{
		type order struct{ Cents string }
		old.MustRegister("pay", func(order) {}, "shard=2")
	}
	nodetest.Run(t, old)
	nodetest.Acquainted(t, current, old)
	client := nodetest.Connect(t, current.URL())
	b.open(home(current))
	testkit.Eventually(t, "the signature is named", func() bool {
		_, _ = client.With(mpreg.At("shard=2")).Call(t.Context(), "pay", map[string]int{"Cents": 5})
		return b.eval(currentProblems) == "pay has a different signature at shard=2 on old"
	})
	b.expect(`document.querySelectorAll("#problems li").length`, "1")
}

// TestProblemsWithIdleEntries checks that the UI's savings in a large cluster cost it no problem.
func TestProblemsWithIdleEntries(t *testing.T) {
	scenarios(t, map[string]func(*browser){
		"an idle replica is the baseline": func(b *browser) {
			b.script(`start("a", [{name: "w", locs: [], took: took(500), idle: true}], {member: {catalog: "x"}});`)
			b.await("fake.briefPolls > 2", "true")
			b.script(`start("b", [{name: "w", locs: [], took: [], running: 1, oldest_ms: 120000}], {member: {catalog: "x"}});`)
			b.await(currentProblems, "w may be hung on b")
		},
		"200 nodes with 200 functions each": func(b *browser) {
			b.script(`const entries = Array.from({length: 200}, (_, i) => ({name: "f" + i, locs: [], took: took(4), idle: true}));
				const member = {catalog: "x", functions: entries.map(({name, locs}) => ({name, locs}))};
				for (let i = 0; i < 200; i++) start("n" + i, [], {totals: entries, member});`)
			b.await("fake.briefPolls > 50", "true")
			b.script(`start("z", [], {state: "dead"});`)
			b.await(currentProblems, "Node z is dead")
		},
	})
}
