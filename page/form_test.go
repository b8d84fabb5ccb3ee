package page_test

import (
	"fmt"
	"testing"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/internal/testkit"
	"github.com/mpreg/mpreg/internal/testkit/nodetest"
	"github.com/mpreg/mpreg/page"
)

// rankOffer describes the Python function rank(user: int, k: int = 5, lang: str | None = None, *, exact: bool).
const rankOffer = `{"fun": "rank", "locs": [], "schema": {
	"params": [
		{"title": "user", "type": "integer"},
		{"title": "k", "type": "integer", "default": 5},
		{"title": "lang", "anyOf": [{"type": "string"}, {"type": "null"}], "default": null}],
	"keywords": {"type": "object", "additionalProperties": false, "required": ["exact"], "properties": {
		"user": {"type": "integer"}, "k": {"type": "integer"}, "lang": {}, "exact": {"type": "boolean"}}}}}`

// TestWorkerForm checks that the form of a worker's function has one named field per parameter, fills in defaults,
// and keeps large integers exact in both directions.
func TestWorkerForm(t *testing.T) {
	b := openBrowser(t)
	s := nodetest.NewServer(t, mpreg.Config{PingInterval: -1}) // the worker does not read while the page loads
	page.Add(s)
	nodetest.Run(t, s)
	worker := testkit.RegisterWorker(t, s.URL(), rankOffer)
	b.size(1280, 800, "light")
	b.open(home(s) + "#function/rank")
	b.sees("#actions", "Call")
	b.click("#actions a", "Call")
	b.await(`[...document.querySelectorAll("#console label > span")].map((e) => e.textContent).join("; ")`,
		"user integer; k integer, default 5; lang string; exact boolean; Node")
	b.enter("#console input", "9007199254740993")
	b.press("Tab", 9)
	b.press("Tab", 9)
	b.types("de")
	b.press("Enter", 13)

	call := worker.NextCall()
	got := fmt.Sprintf("%s %s", call.Args, call.Kwargs)
	if want := `[9007199254740993 5 "de"] map[exact:false]`; got != want {
		t.Errorf("the worker received %s, want %s", got, want)
	}
	worker.Respond(call, "[-9007199254740995]")
	b.sees("#console pre", "[\n  -9007199254740995\n]")
}

// A struct that has several places in a schema is described only once, and each place must show its fields.
func TestFormOfRepeatedStructs(t *testing.T) {
	type (
		point struct{ X int }
		route struct {
			From, To point
			Next     *route
		}
		options struct{ A, B point }
	)
	b := openBrowser(t)
	s := nodetest.NewServer(t, mpreg.Config{})
	s.MustRegister("plan", func(route, options) {})
	page.Add(s)
	nodetest.Run(t, s)
	b.size(1280, 800, "light")
	b.open(home(s) + "#function/plan")
	b.sees("#actions", "Call")
	b.click("#actions a", "Call")
	b.await(`[...document.querySelectorAll("#console label b")].map((e) => e.textContent).join("; ")`, "args[0]; A; B; Node")
	b.await(`document.querySelector("#console textarea").value.replace(/\s/g, "")`, `{"From":{"X":0},"To":{"X":0},"Next":null}`)
}
