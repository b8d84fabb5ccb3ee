package page_test

import (
	"context"
	"sync/atomic"
	"testing"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/internal/testkit"
	"github.com/mpreg/mpreg/internal/testkit/nodetest"
	"github.com/mpreg/mpreg/page"
)

// TestDenials checks that the UI makes a denied call only once, however long it stays open.
func TestDenials(t *testing.T) {
	const minute = 30 // polls
	scenarios(t, map[string]func(*browser){
		"by its own node": func(b *browser) {
			b.script(`nodes.a.denies = ["mpreg.requests"]; nodes.a.growth = [{name: "f", locs: [], errors: 2}];`)
			b.sees("#errors", "Your token may not read error messages")
			b.script(`start("b", []); location.hash = "#requests";`)
			b.sees("#console .failure", "mpreg.requests is denied")
			b.poll(minute)
			b.expect("fake.denials", "mpreg.requests on a")
		},
		"by other nodes": func(b *browser) {
			b.script(`start("b", [], {denies: ["mpreg.status"]}); start("c", [], {denies: ["mpreg.activity"]});
				start("d", [{name: "f", locs: [], took: took(20)}]);`)
			b.await(cells("#members", "denied", "State"), "access denied")
			b.await(cells("#functions", "f", "Calls/s"), "10")
			b.poll(3)
			b.expect("fake.denials.sort()", "mpreg.activity on c,mpreg.status on b")
			b.expect(currentProblems, "")
		},
		"of the list of nodes": func(b *browser) {
			b.script(`nodes.a.denies = ["mpreg.peers"];`)
			b.sees("#notice", "mpreg.peers is denied")
			for range 2 { // each poll writes the notice again
				b.script(`document.querySelector("#notice").textContent = "";`)
				b.sees("#notice", "mpreg.peers is denied")
			}
			b.expect("fake.denials", "mpreg.peers on a")
		},
	})
}

// TestWatchingIsQuiet checks that neither built-in functions nor the UI's denied call appear in what it shows.
func TestWatchingIsQuiet(t *testing.T) {
	b := openFastBrowser(t)
	var denials atomic.Int32
	s := nodetest.NewServer(t, mpreg.Config{}, mpreg.WithAuthorizer(func(_ context.Context, call *mpreg.Invocation) error {
		if call.Function != "mpreg.requests" {
			return nil
		}
		denials.Add(1)
		return mpreg.Errorf(mpreg.PermissionDenied, "not for you")
	}))
	testkit.Must(t, s.Register("f", func() {}))
	page.Add(s)
	nodetest.Run(t, s)
	client := nodetest.Connect(t, s.URL())
	b.open(home(s))
	b.sees("#errors", "Your token may not read error messages")
	testkit.Eventually(t, "the calls of f are shown", func() bool {
		for _, function := range []string{"echo", "list_peers", "mpreg.status", "mpreg.absent"} {
			if _, err := client.Call(t.Context(), function, "one", "too many"); err == nil {
				t.Fatalf("%s accepted two arguments", function)
			}
		}
		_, err := client.Call(t.Context(), "f")
		testkit.Must(t, err)
		return b.eval("parseFloat("+cells("#functions", "f", "Calls/s")+") > 0") == "true"
	})
	b.expect(functionOrder, "f")
	b.sees("#problems", "No problems found.")
	if n := denials.Load(); n != 1 {
		t.Errorf("%d calls were denied, want 1", n)
	}
}
