package page_test

import (
	"errors"
	"sync"
	"testing"
	"time"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/internal/testkit"
	"github.com/mpreg/mpreg/internal/testkit/nodetest"
	"github.com/mpreg/mpreg/page"
)

const (
	threeFunctions = `start("a", [["f", 20], ["g", 60], ["h", 40]].map(([name, n]) => ({name, locs: [], took: took(n)})));`
	functionOrder  = `[...document.querySelectorAll("#functions tbody a")].map((e) => e.textContent).join("")`
)

// TestReading checks that refreshes do not disturb what the user is doing.
func TestReading(t *testing.T) {
	scenarios(t, map[string]func(*browser){
		"sorting by keyboard": func(b *browser) {
			b.script(threeFunctions)
			b.await(cells("#functions", "g", "Calls/s"), "30")
			b.script(find("#functions th button", "Calls/s") + ".focus();")
			for _, want := range []string{"ghf descending", "fhg ascending", "fgh null"} {
				b.press("Enter", 13)
				b.poll(1)
				b.expect(functionOrder+` + " " + document.activeElement.parentElement.getAttribute("aria-sort")`, want)
			}
		},
		"rows under the pointer": func(b *browser) {
			b.script(threeFunctions)
			b.await(cells("#functions", "g", "Calls/s"), "30")
			b.click("#functions th button", "Calls/s")
			b.point("#functions tbody a", "h")
			b.script(`nodes.a.growth = [{name: "f", locs: [], took: took(200)}, {name: "h", locs: [], took: took(40)}];`)
			b.await(cells("#functions", "f", "Calls/s"), "100")
			b.expect(functionOrder, "ghf")
			b.sees("#functions tr.gone", "g")
			b.pointAway()
			b.await(functionOrder, "fh")
		},
		"selected text": func(b *browser) {
			b.script(`globalThis.report = (message) => {
					nodes.a.errors = [{code: 1003, error: {function: "f", message, node: "a", time: new Date().toISOString(), count: 1}}];
				};
				start("a", [{name: "f", locs: [], took: took(20), failed: 20, errors: 20}]);
				report("first");`)
			for _, selector := range []string{"#errors .message code", "#problems code"} {
				b.script(`getSelection().empty(); report("first");`)
				b.sees(selector, "first")
				b.script(`getSelection().selectAllChildren(document.querySelector(` + quoted(selector) + `)); report("second");`)
				b.poll(2)
				b.expect("getSelection().toString().trim()", "first")
				b.script("getSelection().empty();")
				b.sees(selector, "second")
			}
		},
		"a new problem": func(b *browser) {
			const position = `document.querySelector("#functions").getBoundingClientRect().top`
			b.script(threeFunctions)
			b.await(functionOrder, "fgh")
			b.sees("#problems", "No problems found.")
			b.expect(`document.querySelector("#problems").offsetHeight < 50`, "true")
			before := b.eval(position)
			b.script(`const move = () => document.querySelector("#functions a").dispatchEvent(new PointerEvent("pointermove", {bubbles: true}));
				move();
				globalThis.moving = setInterval(move, 10);
				for (const entry of nodes.a.growth) Object.assign(entry, {errors: 40, failed: 20, rejected: 20});`)
			b.sees("#alarm", "3 problems")
			b.expect(position, before)
			b.script("clearInterval(moving);")
			b.await(`((list) => list.scrollHeight === list.clientHeight)(document.querySelector("#problems"))`, "true")
		},
		"links and Back": func(b *browser) {
			b.script(`start("a", Array.from({length: 40}, (_, i) => ({name: "a/b%" + i, locs: ["path=/x y"], took: took(20)})));`)
			b.sees("#functions", "a/b%39")
			b.script("scrollTo(0, 200);")
			b.click("#functions a", "path=/x y")
			b.expect("location.hash + ' ' + scrollY", "#function/a%2Fb%250/locs/path=%2Fx%20y 0")
			b.sees("#path", "Cluster / a/b%0 / path=/x y")
			b.await(cells("#providers", "a", "Calls/s"), "10")
			b.back()
			b.await("scrollY", "200")
			b.script(`location.hash = "#function/100%";`)
			b.sees("#about", "No node provides this function.")
		},
		"only failed requests": func(b *browser) {
			const listed = `[...document.querySelectorAll("#console summary b")].map((e) => e.textContent)`
			b.script(`const request = (i, fun, what, code) => ({
					request: String(i), start: new Date(1e12 + 1000 * i).toISOString(), took_ms: 9, count: 1, code,
					commands: [{name: fun, fun, what, t_ms: 9, duration_ms: 9}],
				});
				nodes.a.requests = [request(0, "broken", "failed", 1003), request(1, "optional", "failed"),
					...Array.from({length: 60}, (_, i) => request(2 + i, "fine", "finished"))];
				location.hash = "#requests";`)
			b.await("new Set("+listed+").size + ' of ' + "+listed+".length", "1 of 50")
			b.click("#console label", "Only failures")
			b.expect(listed, "optional,broken")
			b.script("nodes.a.requests.splice(0, 2);")
			b.sees("#console", "No recent request has failed.")
			b.click("#console label", "Only failures")
			b.expect(listed+".length", "50")
		},
		"an open request": func(b *browser) {
			const position = `Math.round(document.querySelector("details[open]").getBoundingClientRect().top)`
			b.script(`globalThis.send = (first, n) => {
					nodes.a.requests = Array.from({length: n}, (_, i) => ({
						request: String(first + i), start: new Date(1e12 + 1000 * (first + i)).toISOString(), took_ms: 9, count: 3, code: 1003, commands: [
							{name: "quick", fun: "f" + (first + i), what: "finished", t_ms: 8, duration_ms: 8, bytes: 1},
							{name: "stopped", fun: "f", what: "failed", code: 1008, t_ms: 9, duration_ms: 9},
							{name: "cause", fun: "f", what: "failed", code: 1003, t_ms: 9, duration_ms: 9, node: nodes.a.id},
						]}));
				};
				send(0, 1);
				location.hash = "#requests";`)
			b.sees("#console summary", "Failed: cause on a")
			b.click("#console summary", "f0")
			b.sees("details[open] .waterfall", "canceled")
			before := b.eval(position)
			b.script("send(1, 60);")
			b.sees("#console", "f60")
			b.expect(position, before)
		},
	})
}

// TestMarkup checks that markup in names and error messages is shown as text in every view.
func TestMarkup(t *testing.T) {
	const markup = `<img src=x onerror=alert(1)><b id="injected">`
	b := openFastBrowser(t)
	s := nodetest.NewServer(t, mpreg.Config{Name: "node" + markup})
	testkit.Must(t, s.Register("f"+markup, mpreg.Func(func() error { return errors.New("message" + markup + "\u202e") }, mpreg.Doc("doc"+markup)), "loc"+markup))
	page.Add(s)
	nodetest.Run(t, s)
	client := nodetest.Connect(t, s.URL())
	const injected = `document.querySelectorAll("img, #injected").length`
	var caller sync.WaitGroup
	t.Cleanup(caller.Wait)
	caller.Go(func() { // or the problem would end before the test does
		for t.Context().Err() == nil {
			_, _ = client.Call(t.Context(), "f"+markup)
			testkit.Delay(50 * time.Millisecond)
		}
	})
	b.open(home(s))
	b.await(`document.querySelector("#problems code")?.textContent`, "message"+markup+`\u202e`) // spelled out, so that it reorders nothing
	b.sees("#problems a", "f"+markup+" fails at loc"+markup+" on node"+markup)
	b.sees("#errors", "message"+markup)
	b.expect(injected, "0")
	b.fitsWindows()
	b.click("#problems a", "fails")
	b.sees("#path", "loc"+markup)
	b.sees("#about", "doc"+markup)
	b.click("header a", "Recent requests")
	b.sees("#console", "f"+markup)
	b.expect(injected, "0")
}

func TestWeightIsShown(t *testing.T) {
	b := openFastBrowser(t)
	s := nodetest.NewServer(t, mpreg.Config{Weight: "10%"})
	page.Add(s)
	nodetest.Run(t, s)
	const weight = `document.querySelector(".weight")?.textContent ?? "none"`
	b.open(home(s))
	b.await(weight, "weight 10%")
	testkit.Must(t, s.SetWeight(""))
	b.await(weight, "none")
}
