package page_test

import (
	"encoding/json"
	"fmt"
	"testing"

	"github.com/mpreg/mpreg/internal/testkit"
)

// find is an expression for the first element that matches a selector and contains a text.
func find(selector, text string) string {
	return "[...document.querySelectorAll(" + quoted(selector) + ")].find((e) => e.textContent.includes(" + quoted(text) + "))"
}

// point moves the mouse to an element, once there is one.
func (b *browser) point(selector, text string) (x, y float64) {
	b.t.Helper()
	element := find(selector, text)
	testkit.Eventually(b.t, "the mouse is on "+selector+" "+text, func() bool {
		var box struct{ X, Y, Width, Height float64 }
		position := b.eval(`((e) => (e?.scrollIntoView({block: "nearest"}), JSON.stringify(e?.getClientRects()[0] ?? {})))(` + element + ")")
		testkit.Must(b.t, json.Unmarshal([]byte(position), &box))
		x, y = box.X+box.Width/2, box.Y+box.Height/2
		b.do("Input.dispatchMouseEvent", map[string]any{"type": "mouseMoved", "x": x, "y": y}, nil)
		return b.eval(element+`?.matches(":hover")`) == "true" // a refresh may have moved it
	})
	return x, y
}

// pointAway moves the mouse to a corner of the window.
func (b *browser) pointAway() {
	b.t.Helper()
	b.do("Input.dispatchMouseEvent", map[string]any{"type": "mouseMoved", "x": 1, "y": 1}, nil)
}

// click clicks an element with the mouse, and moves the mouse away.
func (b *browser) click(selector, text string) {
	b.t.Helper()
	x, y := b.point(selector, text)
	for _, kind := range []string{"mousePressed", "mouseReleased"} {
		b.do("Input.dispatchMouseEvent", map[string]any{"type": kind, "x": x, "y": y, "button": "left", "clickCount": 1}, nil)
	}
	b.pointAway()
}

// back goes back to the previous fragment.
func (b *browser) back() {
	b.t.Helper()
	b.eval(`new Promise((done) => { addEventListener("hashchange", done, {once: true}); history.back(); })`)
}

// expect checks the current value of an expression.
func (b *browser) expect(expression, want string) {
	b.t.Helper()
	if got := b.eval(expression); got != want {
		b.t.Errorf("%s = %q, want %q", expression, got, want)
	}
}

// await waits until an expression has a value.
func (b *browser) await(expression, want string) {
	b.t.Helper()
	got := ""
	defer func() {
		if got != want {
			b.t.Logf("the last value was %q", got)
		}
	}()
	testkit.Eventually(b.t, expression+" = "+want, func() bool {
		got = b.eval("new Promise((done) => setTimeout(done, 20)).then(() => " + expression + ")")
		return got == want
	})
}

// fitsWindows checks that the current view does not scroll sideways and has room for names, on a phone and at the
// narrowest width of each other layout.
func (b *browser) fitsWindows() {
	b.t.Helper()
	for _, width := range []int{390, 601, 761, 901, 1121, 1241, 1401} {
		b.size(width, 800, "light")
		b.await("document.documentElement.clientWidth", fmt.Sprint(width))
		b.expect(fmt.Sprintf(`[document.documentElement, ...document.querySelectorAll(".rows")]
			.filter((e) => e.scrollWidth > Math.min(e.clientWidth, %d)).map((e) => e.id || e.tagName)`, width), "")
		b.expect(`[...document.querySelectorAll(".rows th.name")].filter((e) => e.checkVisibility() && e.offsetWidth < 100)
			.map((e) => e.textContent + " at " + innerWidth)`, "")
	}
	b.size(1280, 800, "light")
}

// openFastBrowser is openBrowser with the pauses between polls shortened 20 times.
func openFastBrowser(t *testing.T) *browser {
	t.Helper()
	b := openBrowser(t)
	b.do("Page.enable", nil, nil)
	b.do("Page.addScriptToEvaluateOnNewDocument", map[string]any{"source": `{
		const real = setTimeout;
		globalThis.setTimeout = (f, ms, ...args) => real(f, ms === 2000 || ms === 500 ? ms / 20 : ms, ...args);
	}`}, nil)
	b.size(1280, 800, "light")
	return b
}
