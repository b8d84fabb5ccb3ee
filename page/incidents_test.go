package page_test

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/internal/testkit"
	"github.com/mpreg/mpreg/internal/testkit/nodetest"
)

const traceID = "4bf92f3577b34da6a3ce929d0e0e4736"

// startIncidents kills node-d and calls the cluster's functions until the test ends.
func startIncidents(t *testing.T, c *securedCluster) {
	t.Helper()
	client := nodetest.Connect(t, c.url, mpreg.WithTLS(c.ca.Trusted()), mpreg.WithToken(token("storefront")), mpreg.WithoutDiscovery())
	ctx := mpreg.ContextWithTrace(t.Context(), "00-"+traceID+"-00f067aa0ba902b7-01")
	var callers sync.WaitGroup
	t.Cleanup(callers.Wait)
	members := func(ok func(mpreg.Member) bool) int {
		list, err := mpreg.Call[[]mpreg.Member](ctx, client, "mpreg.peers")
		testkit.Must(t, err)
		return len(slices.DeleteFunc(list, func(m mpreg.Member) bool { return !ok(m) }))
	}
	testkit.Eventually(t, "node-a knows all functions", func() bool {
		return members(func(m mpreg.Member) bool { return len(m.Functions) > 0 }) == len(c.nodes)
	})
	repeat := func(pause time.Duration, call func(context.Context)) {
		callers.Go(func() {
			for ctx.Err() == nil {
				call(ctx)
				testkit.Delay(pause)
			}
		})
	}
	for range 8 { // each call hangs, unless a stall of the machine breaks its connection
		repeat(100*time.Millisecond, func(ctx context.Context) { _, _ = client.Call(ctx, "reports.export") })
	}
	testkit.Must(t, c.nodes["node-d"].Kill())
	testkit.Eventually(t, "node-d is dead", func() bool {
		return members(func(m mpreg.Member) bool { return m.State == mpreg.MemberDead }) == 1
	})
	for range 2 {
		repeat(100*time.Millisecond, func(ctx context.Context) {
			r := mpreg.NewRequest()
			r.Add("search", "pen").AtEach("shard=*").Optional(0, 0)
			_, _ = client.Do(ctx, r)
		})
	}
	repeat(50*time.Millisecond, func(ctx context.Context) {
		_, _ = client.With(mpreg.At(fmt.Sprint("shard=", deadShard))).Call(ctx, "search", "pen")
	})
	repeat(10*time.Millisecond, func(ctx context.Context) { _, _ = client.Call(ctx, "cart.get") })
	for _, node := range []string{"node-a", "node-b", "node-c"} {
		repeat(40*time.Millisecond, func(ctx context.Context) { _, _ = client.With(mpreg.OnNode(node)).Call(ctx, "prices.quote", "pen") })
	}
}

func (b *browser) logIn(url, caller string) {
	b.t.Helper()
	b.open("about:blank")
	b.open(url)
	b.sees("#login", "requires a token")
	b.enter("#token", token(caller))
	b.press("Enter", 13)
}

// TestIncidents opens the UI during four incidents. Each cause is named without a click, and one click shows its
// details.
func TestIncidents(t *testing.T) {
	b := openBrowser(t)
	c := startSecuredCluster(t)
	startIncidents(t, c)
	url := "https" + strings.TrimPrefix(c.url, "wss") + "/"
	b.size(1280, 1040, "light")
	b.logIn(url, "on-call")
	const timeout = time.Minute + testkit.Patience // a slowdown or hang becomes a problem only after a minute
	testkit.Poll(t, "the slowdown and the hang are listed", time.Second, timeout, func() bool {
		problems := b.eval(`document.querySelector("#problems")?.textContent`)
		return strings.Contains(problems, "is slower than before") && strings.Contains(problems, "may be hung")
	})

	incidents := []struct {
		title, detail, picture string
		shown                  [][2]string // selectors and their text after the click
	}{
		{"search has no provider at shard=17", "Last provider: node-d died", "", [][2]string{
			{"#providers", "No node provides it."}, {"#errors", "shard=17"}, {"#problems", "missing from partial answers"},
		}},
		{"prices.quote fails on node-b", priceError, "page-errors", [][2]string{
			{"#providers tbody tr:first-child", "node-b failing"}, {"#errors .message + td + td", traceID},
			{"#errors td.node", "node-b"}, {"#errors td.message", priceError},
		}},
		{"search is slower than before at shard=41 on node-c", "Its median is", "", [][2]string{
			{"#path", "shard=41"}, {"#providers tbody", "node-c slow"}, {"#providers tbody", "MiB"},
		}},
		{"reports.export may be hung on node-c", "8 calls running, the oldest for", "", [][2]string{
			{"#summary", "8 oldest"}, {"#providers tbody", "node-c long-running"},
		}},
	}
	for _, incident := range incidents {
		b.sees("#problems", incident.title)
		b.sees("#problems", incident.detail)
	}
	b.sees("#problems", "Node node-d is dead")
	b.sees("#problems", "No other node provides search at shard=17.")
	b.sees("#functions", "shard=17 node-d died")
	b.sees("#functions", "shard=41 node-c slow")
	b.sees("#functions", "cart.get all 3 nodes\t") // without a problem
	overviewPictures(b)
	for _, incident := range incidents {
		b.click("#problems a", incident.title)
		for _, shown := range incident.shown {
			b.sees(shown[0], shown[1])
		}
		if incident.picture != "" {
			b.size(1280, 720, "light")
			shoot(b, incident.picture)
			b.size(1280, 1040, "light")
		}
		b.back()
	}

	b.click("#functions a", "search")
	b.sees("#shards tbody tr:first-child", "shard=17")
	b.expect(`document.querySelectorAll("#shards tbody tr").length`, fmt.Sprint(shardCount))
	shoot(b, "page-function")
	b.click("#shards th button", "Median")
	b.sees("#shards tbody tr:first-child", "shard=41")
	b.fitsWindows()

	b.click("header a", "Recent requests")
	b.sees("#console", "Slowest: search[shard=41] on node-c")

	b.logIn(url+"#function/prices.quote", "viewer")
	b.sees("#problems", "prices.quote fails on node-b")
	b.sees("#errors", `Your token may not read error messages`)
	b.expect("document.body.innerText.includes("+quoted(priceError)+")", "false")
}

// overviewPictures takes the manual's screenshots of the overview, once the charts have something to show.
func overviewPictures(b *browser) {
	b.t.Helper()
	if *pictures == "" {
		return
	}
	testkit.Delay(30 * time.Second)
	b.size(1280, 1220, "light")
	shoot(b, "page")
	b.size(1280, 800, "dark")
	shoot(b, "page-dark")
	b.size(390, 1100, "light")
	shoot(b, "page-phone")
	b.size(1280, 1040, "light")
}
