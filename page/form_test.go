package page_test

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/gorilla/websocket"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/internal/testkit"
	"github.com/mpreg/mpreg/page"
)

// rankHello registers the Python function rank(user: int, k: int = 5, lang: str | None = None, *, exact: bool).
const rankHello = `{"role": "server", "u": "1", "server": {"what": "HELLO", "offers": [{"fun": "rank", "locs": [], "schema": {
	"params": [
		{"title": "user", "type": "integer"},
		{"title": "k", "type": "integer", "default": 5},
		{"title": "lang", "anyOf": [{"type": "string"}, {"type": "null"}], "default": null}],
	"keywords": {"type": "object", "additionalProperties": false, "required": ["exact"], "properties": {
		"user": {"type": "integer"}, "k": {"type": "integer"}, "lang": {}, "exact": {"type": "boolean"}}}}}]}}`

// TestWorkerForm checks that the form of a worker's function has one named field per parameter, fills in defaults,
// and keeps large integers exact in both directions.
func TestWorkerForm(t *testing.T) {
	b := openBrowser(t)
	s := testkit.NewServer(t, mpreg.Config{PingInterval: -1}) // the worker does not read while the page loads
	page.Add(s)
	testkit.Run(t, s)
	worker := testkit.Dial(t, s.URL(), websocket.Dialer{})
	worker.Send(rankHello)
	if response := worker.Next(); strings.Contains(response, `"error":{`) {
		t.Fatal(response)
	}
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

	var call struct {
		U            string
		Args, Kwargs json.RawMessage
	}
	testkit.Must(t, json.Unmarshal([]byte(worker.Next()), &call))
	if got, want := string(call.Args)+string(call.Kwargs), `[9007199254740993,5,"de"]{"exact":false}`; got != want {
		t.Errorf("the worker received %s, want %s", got, want)
	}
	worker.Send(`{"role": "internal-answer", "u": ` + quoted(call.U) + `, "answer": [-9007199254740995]}`)
	b.sees("#console pre", "[\n  -9007199254740995\n]")
}
