package kubetest_test

import (
	"encoding/json"
	"fmt"
	"math"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/internal/testkit"
)

const (
	// slowFunction takes a second, and its worker runs 100 calls at a time.
	slowFunction = "orders.Report"
	// batchRate is the limit of the caller batch, in calls per second.
	batchRate = 200
)

// testOverload sends twice the caller's rate limit, which is twice what the worker can do. So calls are rejected both before
// and after they are routed.
func testOverload(t *testing.T, c *cluster, metrics prometheus) {
	t.Setenv("MPREG_TOKEN_FILE", "tls/batch.token")
	compareErrorRate(t, metrics, c.awaitPods(t, replicas, ordersLabels)[0], func(client *mpreg.Client, outcomes *tally) {
		offer(t, client, outcomes, 2*batchRate, 20*time.Second)
	})
}

// testKilledPod kills the pod to which the worker is connected, while a client calls it through another.
func testKilledPod(t *testing.T, c *cluster, metrics prometheus) {
	pods := c.awaitPods(t, replicas, ordersLabels)
	functions, err := pods[0].mpreg(t, "functions", "--wide")
	testkit.Must(t, err)
	row := find(t, functions, `(?m)^(`+slowFunction+`.*)`)
	i := slices.IndexFunc(pods, func(p *pod) bool { return strings.Contains(row, p.Metadata.Name) })
	if i < 0 {
		t.Fatalf("no pod provides %s:\n%s", slowFunction, functions)
	}
	// No node can count the calls that die with the node to which their client is connected.
	compareErrorRate(t, metrics, pods[(i+1)%len(pods)], func(client *mpreg.Client, outcomes *tally) {
		var killer sync.WaitGroup
		defer killer.Wait()
		killer.Go(func() {
			if pause(t.Context(), 5*time.Second) {
				if err := pods[i].kill(); err != nil {
					t.Error(err)
				}
			}
		})
		offer(t, client, outcomes, 80, 20*time.Second)
	})
	c.awaitPods(t, replicas, ordersLabels)
}

// offer starts calls of slowFunction at a fixed rate, however long they take, and waits for them.
func offer(t *testing.T, client *mpreg.Client, outcomes *tally, perSecond int, d time.Duration) {
	var calls sync.WaitGroup
	defer calls.Wait()
	start := time.Now()
	for due := time.Duration(0); due < d && pause(t.Context(), due-time.Since(start)); due += time.Second / time.Duration(perSecond) {
		calls.Go(func() {
			_, err := client.Call(t.Context(), slowFunction)
			outcomes.addError(err)
		})
	}
}

// compareErrorRate checks that the dashboard's error rate of an incident is within a tenth of what a client of the pod has counted.
func compareErrorRate(t *testing.T, metrics prometheus, entry *pod, incident func(*mpreg.Client, *tally)) {
	t.Helper()
	t.Setenv("MPREG_URL", "wss://"+entry.endpoint("mpreg"))
	t.Setenv("MPREG_TLS_SERVER_NAME", "shop.default.svc")
	client := newClient(t)
	_, err := client.Call(t.Context(), slowFunction) // the function works before the incident
	testkit.Must(t, err)
	metrics.nextScrape(t, entry)

	// The panel's window runs from one scrape to another, so that it holds exactly the counted calls. In any other window,
	// Prometheus would extrapolate calls into the idle time at its ends.
	const margin = 10 * time.Millisecond
	start := metrics.nextScrape(t, entry).Add(-margin)
	var outcomes tally
	incident(client, &outcomes)
	end := metrics.nextScrape(t, entry).Add(margin)

	samples, err := metrics.queryAt(t.Context(), errorRateQuery(t, end.Sub(start)), end)
	if err != nil || len(samples) != 1 {
		t.Fatalf("the panel shows %v, %v; want one series", samples, err)
	}
	counted, shown := float64(outcomes.failed)/float64(outcomes.calls), samples[0].number()
	summary := fmt.Sprintf("%d of %d calls failed, which is %.2f%%, and the dashboard shows %.2f%%",
		outcomes.failed, outcomes.calls, 100*counted, 100*shown)
	if outcomes.failed > 0 && math.Abs(shown-counted) <= counted/10 {
		t.Log(summary)
	} else {
		t.Errorf("%s; want failures, and a difference of at most a tenth. The first:\n%s", summary, strings.Join(outcomes.examples, "\n"))
	}
}

// errorRateQuery returns the query of the panel "Error rate", as Grafana would send it with slowFunction selected.
func errorRateQuery(t *testing.T, window time.Duration) string {
	t.Helper()
	var dashboard struct {
		Panels []struct {
			Title   string
			Targets []struct{ Expr string }
		}
	}
	testkit.Must(t, json.Unmarshal([]byte(readFile(t, testkit.Root("dashboards", "mpreg.json"))), &dashboard))
	for _, panel := range dashboard.Panels {
		if panel.Title == "Error rate" {
			return strings.NewReplacer("$job", ".*", "$instance", ".*", "$function", slowFunction,
				"$__rate_interval", fmt.Sprint(window.Milliseconds(), "ms")).Replace(panel.Targets[0].Expr)
		}
	}
	t.Fatal(`the dashboard has no panel "Error rate"`)
	return ""
}
