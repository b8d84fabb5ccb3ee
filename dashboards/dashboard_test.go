// Package dashboards_test holds the dashboard and the alerts against a real Prometheus that
// scrapes a real cluster.
package dashboards_test

import (
	"encoding/json"
	"flag"
	"log"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/mpreg/mpreg/internal/testkit"
)

func TestMain(m *testing.M) {
	if os.Getenv(workerVariable) == "" {
		testkit.Main(m)
	} else if err := work(); err != nil {
		log.Fatal(err)
	}
}

var plotted = flag.String("plot", "", "a file for a picture of the dashboard, before, while and after a function is slow at a node")

// chapter is how long each of the three states lasts that the picture shows.
const chapter = 15 * time.Second

// dashboard is what Grafana reads, as far as queries matter.
type dashboard struct {
	Panels     []panel
	Templating struct {
		List []struct {
			Name, Type string
			Query      json.RawMessage
		}
	}
}

// panel is a part of the dashboard: a row, which has no queries, or a graph.
type panel struct {
	Title       string
	FieldConfig struct {
		Defaults struct {
			Unit   string
			Custom struct{ ScaleDistribution struct{ Type string } }
		}
		Overrides []struct {
			Matcher    struct{ Options string }
			Properties []struct{ Value struct{ FixedColor string } }
		}
	}
	Targets []struct{ Expr, LegendFormat string }
}

// color returns the fixed color of a line, or "" if it has none.
func (p *panel) color(name string) string {
	for _, override := range p.FieldConfig.Overrides {
		if override.Matcher.Options == name {
			return override.Properties[0].Value.FixedColor
		}
	}
	return ""
}

func readFile(t *testing.T, name string) string {
	t.Helper()
	text, err := os.ReadFile(name)
	testkit.Must(t, err)
	return string(text)
}

func readDashboard(t *testing.T) (d dashboard) {
	t.Helper()
	testkit.Must(t, json.Unmarshal([]byte(readFile(t, "mpreg.json")), &d))
	return d
}

// readPanels returns the panels of the dashboard that have queries.
func readPanels(t *testing.T) []panel {
	t.Helper()
	return slices.DeleteFunc(readDashboard(t).Panels, func(p panel) bool { return len(p.Targets) == 0 })
}

func readPanel(t *testing.T, title string) panel {
	t.Helper()
	panels := readPanels(t)
	i := slices.IndexFunc(panels, func(p panel) bool { return p.Title == title })
	if i < 0 {
		t.Fatalf("there is no panel %q", title)
	}
	return panels[i]
}

// readQueries returns the queries of the panels, and those of the variables that depend on the job.
func readQueries(t *testing.T) (queries []string) {
	t.Helper()
	d := readDashboard(t)
	for _, panel := range d.Panels {
		for _, target := range panel.Targets {
			queries = append(queries, target.Expr)
		}
	}
	for _, variable := range d.Templating.List {
		if variable.Type == "query" && variable.Name != "job" {
			var q struct{ Query string }
			testkit.Must(t, json.Unmarshal(variable.Query, &q))
			queries = append(queries, q.Query)
		}
	}
	return queries
}

// filled puts values in the place of Grafana's variables.
var filled = strings.NewReplacer("$job", "mpreg", "$instance", ".*", "$function", ".*", "$__rate_interval", "5s")

// readRules returns the rules, in which a second takes the place of a minute.
func readRules(t *testing.T) string {
	t.Helper()
	return regexp.MustCompile(`\b(\d+)m\b`).ReplaceAllString(readFile(t, "alerts.yml"), "${1}s")
}

// TestDashboard: each query of the dashboard has data while a cluster is under load. When a
// function becomes slow at one node, an alert names the function and the node.
func TestDashboard(t *testing.T) {
	tool(t, "prometheus")
	c := newCluster(t)
	p := runPrometheus(t, readRules(t), c.nodes[:])
	panels := readPanels(t)
	errorRate := readPanel(t, "Error rate").Targets[0].Expr
	expectZero := func(what, query string) {
		t.Helper()
		var lines []series
		testkit.Eventually(t, what+" has data", func() bool { lines = p.query(t, filled.Replace(query)); return len(lines) > 0 })
		if len(lines) != 1 || lines[0].Value[1] != "0" {
			t.Errorf("%s is %v, want 0", what, lines)
		}
	}
	expectZero("the error rate of an idle cluster", errorRate)
	c.supervise(t)
	c.load(t)
	for _, panel := range panels {
		for _, target := range panel.Targets {
			query := filled.Replace(target.Expr)
			testkit.Eventually(t, panel.Title+" has data: "+query, func() bool { return len(p.query(t, query)) > 0 })
		}
	}
	expectZero("the error rate of a healthy function", strings.ReplaceAll(errorRate, "$function", "work"))
	start := time.Now()
	story := func() { // a picture shows what was before and after
		if *plotted != "" {
			testkit.Delay(chapter)
		}
	}
	story()

	alert := `ALERTS{alertname="MpregFunctionSlowOnOneNode", alertstate="firing"}`
	if early := p.query(t, alert); len(early) > 0 {
		t.Errorf("an alert without a fault: %v", early)
	}
	c.slow.Store(int64(200 * time.Millisecond))
	var firing []series
	testkit.Eventually(t, "the alert", func() bool { firing = p.query(t, alert); return len(firing) > 0 })
	slow := c.nodes[len(c.nodes)-1].Name()
	if at := firing[0].Metric; len(firing) != 1 || at["function"] != "work" || at["instance"] != slow {
		t.Errorf("want work at %s, got %v", slow, firing)
	}
	story()
	c.slow.Store(0)
	testkit.Eventually(t, "the alert ends", func() bool { return len(p.query(t, alert)) == 0 })
	story()
	if *plotted != "" {
		testkit.Must(t, os.WriteFile(*plotted, plot(t, p, panels, start), 0o600))
	}
}

// TestPromtool: promtool finds nothing wrong with the example of a configuration, the rules,
// their tests and the metrics.
func TestPromtool(t *testing.T) {
	t.Parallel()
	path := tool(t, "promtool")
	for _, args := range [][]string{
		{"check", "config", "prometheus.yml"},
		{"check", "rules", "--lint-fatal", "alerts.yml"},
		{"test", "rules", "alerts_test.yml", "rejections_test.yml", "restart_test.yml"},
	} {
		if out, err := exec.CommandContext(t.Context(), path, args...).CombinedOutput(); err != nil {
			t.Errorf("promtool %v: %v\n%s", args, err, out)
		}
	}
	c := newCluster(t)
	c.load(t)
	var metrics string
	testkit.Eventually(t, "calls are counted", func() bool {
		metrics = readMetrics(t, c.nodes[0])
		return strings.Contains(metrics, `mpreg_calls_total{`)
	})
	cmd := exec.CommandContext(t.Context(), path, "check", "metrics", "--extended")
	cmd.Stdin = strings.NewReader(metrics)
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Errorf("promtool check metrics: %v\n%s", err, out)
	}
}

// TestAlertsAreTested: each alert fires in a test and is documented. The test of a rolling restart
// covers all alerts at once, but proves nothing about one whose metrics it lacks.
func TestAlertsAreTested(t *testing.T) {
	rules, faults, restart := readFile(t, "alerts.yml"), readFile(t, "alerts_test.yml"), readFile(t, "restart_test.yml")
	docs := readFile(t, "../docs/operations/monitoring.md")
	for _, name := range regexp.MustCompile(`- alert: (\w+)`).FindAllStringSubmatch(rules, -1) {
		if !regexp.MustCompile(`alertname: ` + name[1] + `\n\s+exp_alerts:\n\s+- `).MatchString(faults) {
			t.Errorf("no test has %s fire", name[1])
		}
		if !strings.Contains(docs, "| `"+name[1]+"` |") {
			t.Errorf("%s is not documented", name[1])
		}
	}
	for _, metric := range regexp.MustCompile(`\b(mpreg_\w+|up\b)`).FindAllString(rules, -1) {
		if !strings.Contains(restart, "series: '"+metric+"{") {
			t.Errorf("the rolling restart has no series of %s", metric)
		}
	}
}

// readObjectives returns the rules of the monitoring guide.
func readObjectives(t *testing.T) string {
	t.Helper()
	_, rules, _ := strings.Cut(readFile(t, "../docs/operations/monitoring.md"), "```yaml\ngroups:")
	rules, _, _ = strings.Cut(rules, "```")
	return "groups:" + rules
}

// TestOwnObjectives evaluates the rules of the monitoring guide on a function that is healthy for 20 minutes, then misses its
// objectives, and then gets no calls.
func TestOwnObjectives(t *testing.T) {
	t.Parallel()
	const test = `rule_files: [rules.yml]
tests:
  - interval: 1m
    input_series:
      - {series: 'mpreg_ready', values: 1x40}
      - {series: 'mpreg_calls_total{function="checkout", role="local", outcome="ok"}', values: 0+90x40}
      - {series: 'mpreg_calls_total{function="checkout", role="local", outcome="2101"}', values: 0+10x40}
      - {series: 'mpreg_calls_total{function="checkout", role="local", outcome="failed"}', values: 0x20 1+1x19}
      - {series: 'mpreg_call_errors_total{function="checkout", kind="failed"}', values: 0+10x20 211+11x19}
      - {series: 'mpreg_call_duration_seconds_bucket{function="checkout", role="local", le="1"}', values: 0+100x20 2090+90x19}
      - {series: 'mpreg_call_duration_seconds_bucket{function="checkout", role="local", le="4"}', values: 0+100x40}
      - {series: 'mpreg_call_duration_seconds_bucket{function="checkout", role="local", le="+Inf"}', values: 0+100x40}
    promql_expr_test: [{expr: ALERTS, eval_time: 20m, exp_samples: []}]
    alert_rule_test:
      - {eval_time: 40m, alertname: CheckoutSlow, exp_alerts: [{}]}
      - {eval_time: 40m, alertname: CheckoutFails, exp_alerts: [{}]}
      - {eval_time: 65m, alertname: CheckoutIdle, exp_alerts: [{}]}
  - name: the first expected error, with which its series starts
    interval: 1m
    input_series:
      - {series: 'mpreg_ready', values: 1x40}
      - {series: 'mpreg_calls_total{function="checkout", role="local", outcome="ok"}', values: 0+5x40}
      - {series: 'mpreg_calls_total{function="checkout", role="local", outcome="2101"}', values: _x20 1x20}
      - {series: 'mpreg_call_errors_total{function="checkout", kind="failed"}', values: 0x19 1x20}
    promql_expr_test: [{expr: ALERTS, eval_time: 40m, exp_samples: []}]
  - name: a function whose calls are all rejected is not idle
    interval: 1m
    input_series:
      - {series: 'mpreg_ready', values: 1x40}
      - {series: 'mpreg_call_errors_total{function="checkout", kind="rejected"}', values: 0+5x40}
    alert_rule_test:
      - {eval_time: 40m, alertname: CheckoutFails, exp_alerts: [{}]}
      - {eval_time: 40m, alertname: CheckoutIdle}
`
	testRules(t, readObjectives(t), test)
}

// TestLegendsHaveCalcs checks for a field that Grafana's Go SDK requires when it parses strictly.
func TestLegendsHaveCalcs(t *testing.T) {
	text := readFile(t, "mpreg.json")
	if got, want := strings.Count(text, `"calcs":`), strings.Count(text, `"legend":`); got != want {
		t.Errorf("got %d legends with calcs, want %d", got, want)
	}
}
