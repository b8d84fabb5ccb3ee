package hosttest_test

import (
	"fmt"
	"strconv"
	"sync"
	"testing"
	"time"

	"github.com/mpreg/mpreg/internal/testkit"
)

// outages are the durations to test. TCP retransmits about 3.4, 6.8 and 13.5 s after a loss. Until then an open connection
// stays silent, while a new one already works. Each direction has its own timer, so after 7 s one of them often recovers
// long before the other.
var outages = []time.Duration{
	3500 * time.Millisecond, 4 * time.Second, 5 * time.Second, 6500 * time.Millisecond, 7 * time.Second, 8 * time.Second,
}

// backoffEnd is the time from the start of any of these outages until TCP has retransmitted successfully.
const backoffEnd = 15 * time.Second

// eachOutage runs a subtest with its own network for each duration. They mostly sleep, so they all run at once. With
// t.Parallel, only as many would run as there are processors.
func eachOutage(t *testing.T, test func(t *testing.T, n *network, outage time.Duration)) {
	t.Helper()
	require(t)
	var subtests sync.WaitGroup
	for _, outage := range outages {
		subtests.Go(func() {
			t.Run(outage.String(), func(t *testing.T) { test(t, newNetwork(t), outage) })
		})
	}
	subtests.Wait()
}

// logEvent logs with the time of day, so that a failure can be compared with the logs of the nodes.
func logEvent(t *testing.T, event string) {
	t.Helper()
	t.Log(time.Now().Format("15:04:05.000"), event)
}

// dropOut loses all packets between two hosts for d.
func dropOut(a, b *host, d time.Duration) {
	a.t.Helper()
	a.separate(b)
	logEvent(a.t, "outage began")
	testkit.Delay(d)
	a.reunite(b)
	logEvent(a.t, "outage ended")
}

// TestCallsAreDirectAfterOutages: the path between a caller and its provider drops out twice within a minute. Each time
// the old connection is silent while a new one works, as on a path that drops large packets. But this path has recovered,
// so calls must not keep going through the third node.
func TestCallsAreDirectAfterOutages(t *testing.T) {
	t.Parallel()
	eachOutage(t, func(t *testing.T, n *network, outage time.Duration) {
		near, far, home := n.host("provider", west), n.host("third", east), n.host("caller", west)
		provider := near.embed(embedded{Provider: true})
		third := far.embed(embedded{Peers: []string{near.url()}})
		caller := home.embed(embedded{Caller: true, Peers: []string{near.url(), far.url()}})
		for _, p := range []*process{provider, third, caller} {
			until(t, "three members are alive", func() (string, bool) {
				alive := p.ask("alive")
				return alive, alive == "3"
			})
		}
		awaitDirectCalls(t, caller, "before the outages")
		for _, nth := range []string{"first", "second"} {
			dropOut(home, near, outage)
			// Calls may be direct at first, and turn to the relay while the old connection is still silent.
			testkit.Delay(backoffEnd - outage)
			awaitDirectCalls(t, caller, "after the "+nth+" outage")
		}
	})
}

// awaitDirectCalls waits until a series of calls has reached the provider without a relay. A node that prefers a relay does
// so for two minutes, which is longer than this waits.
func awaitDirectCalls(t *testing.T, caller *process, when string) {
	t.Helper()
	const series = 20
	routes := map[string]int{}
	direct := 0
	until(t, "calls are direct "+when, func() (string, bool) {
		route := caller.ask("call")
		routes[route]++
		if direct++; route != "direct" {
			direct = 0
		}
		return fmt.Sprint(routes), direct == series
	})
	logEvent(t, fmt.Sprint("calls ", when, ": ", routes))
}

const (
	reportBytes = 3_000_000
	uplinkRate  = reportBytes / 24 // bytes per second

	// maxDownloadBytes allows for a hedge that has the uplink to itself until the first connection recovers. That takes less
	// than 7 s, because the node closes a connection on which a write has blocked for 10 s. If both attempts go on until one
	// is complete, they send nearly two reports.
	maxDownloadBytes = reportBytes + 8*uplinkRate
)

// TestDownloadSurvivesOutage: a slow link drops out during an idempotent call with a large result. The client sends the
// request again on a new connection. Once the first connection has recovered, two copies must not compete for the link.
func TestDownloadSurvivesOutage(t *testing.T) {
	t.Parallel()
	eachOutage(t, func(t *testing.T, n *network, outage time.Duration) {
		server, home := n.host("provider", west), n.host("client", east)
		provider := server.embed(embedded{Provider: true, Rate: uplinkRate})
		sent := func() int {
			bytes, err := strconv.Atoi(provider.ask("sent"))
			testkit.Must(t, err)
			return bytes
		}
		client := home.role("download", server.url())
		until(t, "the download is in progress", func() (string, bool) {
			bytes := sent()
			return fmt.Sprint(bytes, " bytes"), bytes >= uplinkRate
		})
		dropOut(home, server, outage)
		if got := client.line(); got != strconv.Itoa(reportBytes) {
			t.Errorf("the call returned %s, want %d bytes", got, reportBytes)
		}
		bytes := sent()
		logEvent(t, fmt.Sprintf("the call ended after %.2f copies of the result", float64(bytes)/reportBytes))
		if bytes > maxDownloadBytes {
			t.Errorf("the link carried %d bytes for a result of %d, want at most %d", bytes, reportBytes, maxDownloadBytes)
		}
	})
}
