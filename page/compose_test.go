package page_test

import "testing"

// types writes text into what has the focus.
func (b *browser) types(text string) {
	b.t.Helper()
	b.do("Input.insertText", map[string]any{"text": text}, nil)
}

// push presses the button with a text, by the keyboard.
func (b *browser) push(text string) {
	b.t.Helper()
	b.eval("([...document.querySelectorAll('#console button')].find((e) => e.textContent === " + quoted(text) + ").focus(), 1)")
	b.press("Enter", 13)
}

// TestCompose: forms make a request whose commands use each other's results, and the same request as text.
func TestCompose(t *testing.T) {
	b := openBrowser(t)
	nodes, _ := threeNodes(t)
	b.size(1280, 860, "light")
	b.open(home(nodes[0]) + "#compose")
	b.sees("#console", "for the next command")
	add := func(function, sees string) {
		t.Helper()
		b.enter("#next", function)
		b.press("Enter", 13)
		b.sees("#console", sees)
	}
	tab := func() { b.press("Tab", 9) }
	down := func() { b.press("ArrowDown", 40) }
	b.push("Run")
	b.sees("#console [role=alert]", "Add a command first.")
	add("search.shart", `no node provides function "search.shart"`)

	add("search.shard", "1. search.shard")
	b.types("blue pen")
	tab()
	down() // shard=1
	add("prices.quote", "2. prices.quote")
	b.types("search.shard") // data, although a command has this name
	b.press("Enter", 13)
	b.sees("#console [role=alert]", "2. prices.quote: args[1] is missing.")
	tab()
	down() // the result of the first command
	b.push("Run")
	b.sees("#console pre", `"prices.quote": 20`)
	b.sees("#console .waterfall tbody tr:first-child", "bert")
	b.enter("#console fieldset:nth-child(2) input", "pen")
	shoot(b, "page-compose")

	add("echos", "3. echos")
	b.eval("(document.querySelectorAll('#console [type=checkbox]').forEach((e) => e.click()), 1)")
	add("search.query", "4. search.query")
	b.push("Remove last")
	add("echo", "4. echo")
	tab()
	for range 3 {
		down()
	}
	b.enter("#console fieldset:last-child input", "1") // of [8, 20]
	b.push("Run")
	b.sees("#console pre", `"echo": 20`)

	b.size(390, 800, "light")
	if over := b.eval("document.getElementById('console').scrollWidth > 390"); over != "false" {
		t.Error("the form is wider than a phone")
	}
	b.size(1280, 860, "light")
	b.push("Edit as JSON")
	b.sees("#console", "mpreg run accepts the same JSON")
	b.push("Run")
	b.sees("#console pre", `"echo": 20`)

	for _, click := range []struct {
		x    int
		open string
	}{{1270, "true"}, {10, "false"}} {
		for _, kind := range []string{"mousePressed", "mouseReleased"} {
			b.do("Input.dispatchMouseEvent", map[string]any{"type": kind, "x": click.x, "y": 850, "button": "left", "clickCount": 1}, nil)
		}
		if open := b.eval("document.getElementById('console').open"); open != click.open {
			t.Errorf("after a click at x = %d the form is open: %s", click.x, open)
		}
	}
}
