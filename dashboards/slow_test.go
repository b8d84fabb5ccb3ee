package dashboards_test

import (
	"net/http"
	"os"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"go.opentelemetry.io/otel/attribute"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/internal/testkit"
	"github.com/mpreg/mpreg/mpregotel"
)

// What docs/operations/monitoring.md tells operators to type.
const (
	slowSince = `ALERTS_FOR_STATE{alertname="MpregFunctionSlowOnOneNode"}`
	traceID   = "0af7651916cd43dd8448eb211c80319c"
	recorded  = "traceparent: 00-" + traceID + "-b7ad6b7169203331-01"
)

// TestSlowFunction: one query and one trace tell which function is slow, at which node, and since
// when, though the nodes record 1 trace in 100.
func TestSlowFunction(t *testing.T) {
	docs, err := os.ReadFile("../docs/operations/monitoring.md")
	testkit.Must(t, err)
	for _, typed := range []string{slowSince, recorded} {
		if !strings.Contains(string(docs), typed) {
			t.Errorf("the documentation does not have %s", typed)
		}
	}
	tool(t, "prometheus")
	spans := new(spanRecorder)
	c := newCluster(t, mpreg.WithTracer(mpregotel.Sampled(spans, 0.01)))
	p := runPrometheus(t, readRules(t), c.nodes[:])
	c.load(t)
	testkit.Eventually(t, "the function is known at all nodes", func() bool {
		return len(p.query(t, `mpreg:call_duration_seconds:median5m{function="work"}`)) == len(c.nodes)
	})

	const pause = 200 * time.Millisecond
	before := time.Now().Unix()
	c.slow.Store(int64(pause))
	var found []series
	testkit.Eventually(t, "the slow function is found", func() bool { found = p.query(t, slowSince); return len(found) > 0 })
	slow := found[0].Metric
	if len(found) != 1 || slow["function"] != "work" || slow["instance"] != c.nodes[2].Name() {
		t.Fatalf("want work at %s, got %v", c.nodes[2].Name(), found)
	}
	text, _ := found[0].Value[1].(string)
	if since, err := strconv.ParseInt(text, 10, 64); err != nil || since < before || since > time.Now().Unix() {
		t.Errorf("slow since %q, want a time from %d to now", text, before)
	}

	innermost := c.recordCall(t, spans, slow["function"], slow["instance"])
	at := attribute.NewSet(innermost.attributes...)
	node, _ := at.Value("mpreg.node")
	if innermost.name != "work" || node.AsString() != c.nodes[2].Name() || innermost.duration < pause {
		t.Errorf("the innermost span is %s at %s, and took %v", innermost.name, node.AsString(), innermost.duration)
	}
}

// recordCall calls a function at a node, by way of the first node, and returns the innermost span
// of the call's trace.
func (c *cluster) recordCall(t *testing.T, spans *spanRecorder, function, node string) *span {
	t.Helper()
	url := "http://" + address(t, c.nodes[0]) + "/call/" + function + "?node=" + node
	r, err := http.NewRequestWithContext(t.Context(), http.MethodPost, url, strings.NewReader("[1]"))
	testkit.Must(t, err)
	key, value, _ := strings.Cut(recorded, ": ")
	r.Header.Set(key, value)
	response, err := http.DefaultClient.Do(r)
	testkit.Must(t, err)
	testkit.Must(t, response.Body.Close())
	if response.StatusCode != http.StatusOK {
		t.Fatal(response.Status)
	}
	var trace []*span
	testkit.Eventually(t, "the trace is complete", func() bool {
		trace = spans.endedIn(traceID)
		return len(trace) == 3 // the request, the hop, and the request at the other node
	})
	return trace[slices.IndexFunc(trace, func(s *span) bool {
		return !slices.ContainsFunc(trace, func(other *span) bool { return other.parent.SpanID() == s.own.SpanID() })
	})]
}
