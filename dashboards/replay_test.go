package dashboards_test

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promhttp"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/internal/testkit"
	"github.com/mpreg/mpreg/mpregprom"
	"github.com/mpreg/mpreg/mpregtest"
)

const scrapeInterval = 15 * time.Second

// TestReplay runs a cluster under load in fake time, and has promtool evaluate the unchanged rules on what
// its nodes exported. A Prometheus server would need as many real minutes.
func TestReplay(t *testing.T) {
	t.Parallel()
	tool(t, "promtool")
	for name, test := range map[string]struct {
		events func(*recording)
		want   []string
	}{
		"healthy": {events: func(*recording) {}},
		"rolling restart": {events: func(r *recording) {
			for i := range 6 { // twice
				r.restart(i%3, time.Minute, func(n *mpregtest.Node) { testkit.Must(r.t, n.Stop()) })
			}
		}},
		"crash loop": {want: []string{"MpregNodeCrashLoop"}, events: func(r *recording) {
			for range 3 {
				r.restart(2, scrapeInterval, (*mpregtest.Node).Kill)
			}
		}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			var r *recording
			synctest.Test(t, func(t *testing.T) {
				r = record(t)
				r.pass(time.Minute)
				test.events(r)
				r.pass(11 * time.Minute) // longer than any alert waits
			})
			r.check(t, readFile(t, "alerts.yml"), firedExactly(test.want))
		})
	}
}

// recording is a cluster, and the samples that Prometheus would have scraped from it.
type recording struct {
	t       *testing.T
	cluster *mpregtest.Cluster
	targets [3]*prometheus.Registry // nil while the node is down
	metrics []string                // those that the queries use
	scrapes []map[string]string     // values by series
}

// newRecording starts a cluster. The recording keeps the metrics that queries mentions.
func newRecording(t *testing.T, queries string, opts ...mpregtest.Option) *recording {
	t.Helper()
	r := &recording{t: t, metrics: regexp.MustCompile(`mpreg_\w+`).FindAllString(queries, -1)}
	quiet := mpregtest.ServerOptions(func(int) []mpreg.ServerOption { return []mpreg.ServerOption{mpreg.WithLogger(testkit.Quiet)} })
	r.cluster = mpregtest.NewCluster(t, len(r.targets), append(opts, quiet, mpregtest.Setup(func(i int, s *mpreg.Server) error {
		r.targets[i] = prometheus.NewRegistry()
		return mpregprom.Register(r.targets[i], s)
	}))...)
	return r
}

// record starts a cluster, with a caller of a function and one that watches with the built-in functions.
func record(t *testing.T) *recording {
	t.Helper()
	r := newRecording(t, readFile(t, "alerts.yml"), mpregtest.Setup(func(_ int, s *mpreg.Server) error {
		return s.Register("work", func() { testkit.Pass(300 * time.Millisecond) })
	}))
	var callers sync.WaitGroup
	t.Cleanup(callers.Wait)
	for _, function := range []string{"work", "work", "mpreg.activity", "mpreg.drain"} { // the last one fails
		client := r.cluster.Client()
		callers.Go(func() { keepCalling(t.Context(), client, function) })
	}
	return r
}

func keepCalling(ctx context.Context, client *mpreg.Client, function string) {
	for ctx.Err() == nil {
		_, _ = client.Call(ctx, function) // the metrics have the outcome
		testkit.Pass(2 * time.Second)
	}
}

// restart ends a node, starts it again after a pause, and lets it run for as long.
func (r *recording) restart(i int, pause time.Duration, end func(*mpregtest.Node)) {
	end(r.cluster.Node(i))
	r.targets[i] = nil
	r.pass(pause)
	r.cluster.Node(i).Restart()
	r.pass(pause)
}

// pass lets time pass, and scrapes the nodes meanwhile.
func (r *recording) pass(d time.Duration) {
	for range d / scrapeInterval {
		testkit.Pass(scrapeInterval)
		samples := make(map[string]string)
		for i, target := range r.targets {
			r.scrape(samples, target, fmt.Sprintf(`job="mpreg",instance="node-%d"`, i))
		}
		r.scrapes = append(r.scrapes, samples)
	}
}

// scrape adds the samples of a target, which has these labels.
func (r *recording) scrape(samples map[string]string, target *prometheus.Registry, labels string) {
	if target == nil {
		samples["up{"+labels+"}"] = "0"
		return
	}
	samples["up{"+labels+"}"] = "1"
	for line := range strings.Lines(exposition(r.t, target)) {
		space := strings.LastIndexByte(line, ' ')
		name, own, _ := strings.Cut(strings.TrimSuffix(line[:space], "}"), "{")
		if slices.Contains(r.metrics, name) {
			samples[name+"{"+labels+","+own+"}"] = strings.TrimSpace(line[space:])
		}
	}
}

// exposition returns metrics in the text format.
func exposition(t *testing.T, from prometheus.Gatherer) string {
	t.Helper()
	response := httptest.NewRecorder()
	promhttp.HandlerFor(from, promhttp.HandlerOpts{}).ServeHTTP(response, httptest.NewRequestWithContext(t.Context(), http.MethodGet, "/", http.NoBody))
	if response.Code != http.StatusOK {
		t.Fatal(response.Body)
	}
	return response.Body.String()
}

// object is a part of a test for promtool.
type object = map[string]any

// firedExactly returns a check that passes if exactly these alerts have fired at some time.
func firedExactly(alerts []string) object {
	var fired []object
	for _, name := range alerts {
		fired = append(fired, object{"labels": fmt.Sprintf("{alertname=%q}", name), "value": 1})
	}
	return object{"expr": `group by (alertname) (count_over_time(ALERTS{alertstate="firing"}[1d]))`, "exp_samples": fired}
}

// check has promtool evaluate rules on the recording, and then run the checks at the time of the last scrape.
func (r *recording) check(t *testing.T, rules string, checks ...object) {
	t.Helper()
	var input []object
	seen := make(map[string]bool)
	for _, samples := range r.scrapes {
		for series := range samples {
			if !seen[series] {
				seen[series] = true
				input = append(input, object{"series": series, "values": r.values(series)})
			}
		}
	}
	for _, check := range checks {
		check["eval_time"] = fmt.Sprint(scrapeInterval.Seconds()*float64(len(r.scrapes)-1), "s")
	}
	interval := fmt.Sprint(scrapeInterval.Seconds(), "s")
	text, err := json.Marshal(object{ // JSON is YAML too
		"rule_files":          []string{"rules.yml"},
		"evaluation_interval": interval,
		"tests":               []object{{"interval": interval, "input_series": input, "promql_expr_test": checks}},
	})
	testkit.Must(t, err)
	testRules(t, rules, string(text))
}

// testRules has promtool run a test, which finds the rules in rules.yml.
func testRules(t *testing.T, rules, test string) {
	t.Helper()
	cmd := exec.CommandContext(t.Context(), tool(t, "promtool"), "test", "rules", "test.yml")
	cmd.Dir = t.TempDir()
	testkit.Must(t, os.WriteFile(filepath.Join(cmd.Dir, "rules.yml"), []byte(rules), 0o600))
	testkit.Must(t, os.WriteFile(filepath.Join(cmd.Dir, "test.yml"), []byte(test), 0o600))
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Errorf("promtool: %v\n%s", err, out)
	}
}

// values returns the samples of a series in the notation of promtool.
func (r *recording) values(series string) string {
	var values []string
	for _, samples := range r.scrapes {
		values = append(values, cmp.Or(samples[series], "stale"))
	}
	return strings.Join(values, " ")
}
