package dashboards_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/mpreg/mpreg/internal/rpcerr"
)

// TestNodes evaluates the panels that count and name nodes. A new node has taken over the address a, while the previous one's
// series has no staleness marker, as after a restart of Prometheus. The node at b is not ready, and the one at c is down.
func TestNodes(t *testing.T) {
	t.Parallel()
	test := `tests:
  - interval: 15s
    input_series:
      - {series: 'mpreg_info{job="mpreg", instance="a", node="old", node_id="1"}', values: 1x38}
      - {series: 'mpreg_info{job="mpreg", instance="a", node="new", node_id="2"}', values: _x39 1 1}
      - {series: 'mpreg_info{job="mpreg", instance="b", node="same", node_id="3"}', values: 1x38}
      - {series: 'mpreg_info{job="mpreg", instance="b", node="same", node_id="4"}', values: _x39 1 1}
      - {series: 'mpreg_info{job="mpreg", instance="c", node="gone", node_id="5"}', values: 1x10 stale}
      - {series: 'mpreg_memory_bytes{job="mpreg", instance="a"}', values: 7x40}
      - {series: 'mpreg_memory_bytes{job="mpreg", instance="b"}', values: 8x40}
      - {series: 'mpreg_ready{job="mpreg", instance="a"}', values: 1x40}
      - {series: 'mpreg_ready{job="mpreg", instance="b"}', values: 0x40}
      - {series: 'up{job="mpreg", instance="a"}', values: 1x40}
      - {series: 'up{job="mpreg", instance="b"}', values: 1x40}
      - {series: 'up{job="mpreg", instance="c"}', values: 1x10 0x29}
      - {series: 'mpreg:certificate_expiry_timestamp_seconds:last{job="mpreg", instance="c"}', values: 609x40}
    promql_expr_test:
`
	variables := strings.NewReplacer("$job", "mpreg", "$instance", ".*", "$__rate_interval", "1m")
	expect := func(query, samples string) {
		test += fmt.Sprintf("      - {expr: %q, eval_time: 10m, exp_samples: [%s]}\n", variables.Replace(query), samples)
	}
	first := readPanels(t)[0]
	if first.Title != "Nodes up" {
		t.Fatalf("the first panel is %q", first.Title)
	}
	for _, target := range first.Targets {
		expect(target.Expr, `{labels: '{}', value: 1}`)
	}
	expect(readPanel(t, "Memory of nodes").Targets[0].Expr,
		`{labels: '{job="mpreg", instance="a", node="new"}', value: 7}, {labels: '{job="mpreg", instance="b", node="same"}', value: 8}`)
	expect(readPanel(t, "Time until certificates expire").Targets[0].Expr, `{labels: '{job="mpreg", instance="c", node="c"}', value: 9}`)
	testRules(t, "", test)
}

// TestLegendsNameNodes checks that no legend has an address, and that all find the node's name in the way that TestNodes covers.
func TestLegendsNameNodes(t *testing.T) {
	_, names, _ := strings.Cut(readPanel(t, "Memory of nodes").Targets[0].Expr, "group_left (node) ")
	for _, panel := range readPanels(t) {
		for _, target := range panel.Targets {
			if strings.Contains(target.LegendFormat, "{{instance}}") {
				t.Errorf("%s has addresses in its legend", panel.Title)
			}
			if strings.Contains(target.LegendFormat, "{{node}}") && !strings.Contains(target.Expr, names) {
				t.Errorf("%s does not look up the names of nodes", panel.Title)
			}
		}
	}
}

// TestOutcomesHaveColors checks that each outcome has its own color. Grafana would assign them in order, so errors could be green.
func TestOutcomesHaveColors(t *testing.T) {
	panel := readPanel(t, "Calls per second, by outcome")
	outcomes := []string{"ok", panel.Targets[1].LegendFormat}
	for _, code := range rpcerr.Codes {
		outcomes = append(outcomes, code.Name)
	}
	taken := map[string]bool{"": true}
	for _, outcome := range outcomes {
		color := panel.color(outcome)
		if taken[color] {
			t.Errorf("%s has no color of its own", outcome)
		}
		taken[color] = true
	}
}
