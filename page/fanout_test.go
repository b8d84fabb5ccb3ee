package page_test

import (
	"testing"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/internal/testkit"
	"github.com/mpreg/mpreg/internal/testkit/nodetest"
	"github.com/mpreg/mpreg/page"
)

// TestWideFanOut checks that the waterfall of a wide fan-out is bounded, and shows its failure and the
// commands around it.
func TestWideFanOut(t *testing.T) {
	b := openBrowser(t)
	s := nodetest.NewServer(t, mpreg.Config{})
	shop(t, s, "shard=0")
	testkit.Must(t, s.Register("orders", func() []int {
		pieces := make([]int, 2000)
		for i := range pieces {
			pieces[i] = len(pieces) - 1 - i // the last one is invalid
		}
		return pieces
	}))
	page.Add(s)
	nodetest.Run(t, s)
	b.size(1280, 860, "light")
	b.open(home(s) + "#run")
	b.sees("#console", "Run a request")
	b.enter("#console textarea", `{"refs":"strict","cmds":[{"name":"list","fun":"orders"},
		{"name":"price","fun":"prices.quote","args":["pen",null],"refs":{"/args/1":["list"]},"for_each":["/args/1"],"optional":{"fallback":0}},
		{"name":"first","fun":"echo","args":[null],"refs":{"/args/0":["price",0]}}]}`)
	b.push("Run")
	b.sees("#console .waterfall tfoot", "Showing 200 of 2002 commands and elements; 1 failed in total.")
	b.sees("#console [role=status] .failure", "Partial answer without price[1999]")
	b.sees("#console .waterfall tr.failed", "price[1999]")
	b.sees("#console .waterfall tbody tr:first-child", "list")
	b.sees("#console .waterfall tbody tr:last-child", "first")

	// The largest fan-out has more events than a JavaScript call can have arguments.
	const widest = `import("./page/waterfall.mjs").then((m) => { document.getElementById("console").replaceChildren(m.waterfall(
		Array.from({length: 500000}, (_, i) => ({name: "m[" + (i >> 1) + "]", fun: "f", what: i % 2 ? "finished" : "started", t_ms: i, bytes: 1})), [])); }), 1`
	b.eval("(" + widest + ")")
	b.sees("#console .waterfall tfoot", "Showing 200 of 250000")
}

func TestConsoleRoutesByResult(t *testing.T) {
	b := openBrowser(t)
	s := nodetest.NewServer(t, mpreg.Config{})
	for _, name := range []string{"north", "south"} {
		testkit.Must(t, s.Register("reserve", func() string { return "reserved in the " + name }, "warehouse="+name))
	}
	page.Add(s)
	nodetest.Run(t, s)
	b.open(home(s) + "#run")
	b.sees("#console", "Run a request")
	b.enter("#console textarea", `{"cmds":[{"name":"r","fun":"reserve","loc":["warehouse=north"]}]}`)
	b.push("Run")
	b.sees("#console", `did you mean "locs"?`)

	b.enter("#console textarea", `{"refs":"strict","cmds":[{"name":"best","fun":"echo","args":["south"]},
		{"name":"r","fun":"reserve","refs":{"/at/warehouse":["best"]}}]}`)
	b.push("Run")
	b.sees("#console", "reserved in the south")
	b.sees("#console .waterfall tbody tr:last-child", "warehouse from best")
}
