package oncalltest_test

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	dto "github.com/prometheus/client_model/go"

	"github.com/mpreg/mpreg/internal/testkit"
)

// scrape returns the values of the series that the rules name.
func (w *world) scrape(rules string) map[string]float64 {
	values := make(map[string]float64)
	for i, target := range w.running() {
		instance := fmt.Sprintf(`{job="mpreg",instance="node-%d"`, i)
		if values["up"+instance+"}"] = 0; target == nil {
			continue
		}
		values["up"+instance+"}"] = 1
		families, err := target.Gather()
		testkit.Must(w.t, err)
		for _, f := range families {
			if strings.Contains(rules, f.GetName()) {
				addFamily(values, f, instance)
			}
		}
	}
	return values
}

// addFamily adds the series of one metric. instance is the start of their labels.
func addFamily(values map[string]float64, f *dto.MetricFamily, instance string) {
	for _, m := range f.GetMetric() {
		pairs := []string{instance}
		for _, l := range m.GetLabel() {
			pairs = append(pairs, l.GetName()+"="+strconv.Quote(l.GetValue()))
		}
		labels := strings.Join(pairs, ",")
		switch h := m.GetHistogram(); {
		case strings.Contains(labels, `function="mpreg.`), strings.Contains(labels, `subject="memory"`):
		case h == nil:
			values[f.GetName()+labels+"}"] = m.GetGauge().GetValue() + m.GetCounter().GetValue()
		default:
			values[f.GetName()+"_bucket"+labels+`,le="+Inf"}`] = float64(h.GetSampleCount())
			for _, b := range h.GetBucket() {
				values[fmt.Sprintf(`%s_bucket%s,le="%v"}`, f.GetName(), labels, b.GetUpperBound())] = float64(b.GetCumulativeCount())
			}
		}
	}
}

var rulesFile = testkit.Root("dashboards", "alerts.yml")

type alert struct {
	name   string
	labels string // of all its series
	first  time.Duration
	series int
}

func (a alert) isEjection() bool { return strings.Contains(a.labels, `subject="ejection of `) }

// alerts has promtool evaluate the rules. It prints the result of a query only if that is unexpected, so none is expected.
func (r *recording) alerts(t *testing.T, promtool string) []alert {
	t.Helper()
	all := make(map[string]float64)
	for _, values := range r.scrapes {
		maps.Copy(all, values)
	}
	var input []object
	for series := range all {
		var text []byte
		for _, values := range r.scrapes {
			if v, ok := values[series]; ok {
				text = append(strconv.AppendFloat(text, v, 'f', -1, 64), ' ')
			} else {
				text = append(text, "stale "...)
			}
		}
		input = append(input, object{"series": series, "values": string(bytes.TrimSpace(text))})
	}
	end := fmt.Sprint(30*(len(r.scrapes)-1), "s")
	query := `min_over_time(timestamp(ALERTS{alertstate="firing",severity=~"warning|critical"})[` + end + `:30s])`
	text, err := json.Marshal(object{"rule_files": []string{rulesFile}, "evaluation_interval": "30s", "tests": []object{{
		"interval": "30s", "input_series": input, "promql_expr_test": []object{{"expr": query, "eval_time": end}},
	}}})
	file := filepath.Join(t.TempDir(), "test.yml")
	testkit.Must(t, errors.Join(err, os.WriteFile(file, text, 0o600)))
	out, err := exec.CommandContext(t.Context(), promtool, "test", "rules", file).CombinedOutput()
	found := regexp.MustCompile(`alertname="(\w+)"([^}]*)} ([\d.E+]+)`).FindAllStringSubmatch(string(out), -1)
	if err != nil && found == nil {
		t.Fatalf("promtool: %v: %s", err, out)
	}
	byName := make(map[string]alert)
	for _, match := range found {
		seconds, _ := strconv.ParseFloat(match[3], 64)
		at, a := time.Duration(seconds)*second+step, byName[match[1]]
		byName[match[1]] = alert{match[1], a.labels + match[2], min(at, cmp.Or(a.first, at)), a.series + 1}
	}
	return slices.SortedFunc(maps.Values(byName), func(a, b alert) int { return cmp.Or(cmp.Compare(a.first, b.first), cmp.Compare(a.name, b.name)) })
}
