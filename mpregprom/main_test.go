package mpregprom_test

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/internal/testkit"
	"github.com/mpreg/mpreg/mpregprom"
)

func TestMain(m *testing.M) { testkit.Main(m) }

// register returns a registry that has the metrics of s, and finds what is wrong with them.
func register(t *testing.T, s *mpreg.Server, opts ...mpregprom.Option) *prometheus.Registry {
	t.Helper()
	r := prometheus.NewPedanticRegistry()
	testkit.Must(t, mpregprom.Register(r, s, opts...))
	return r
}

// read returns the metrics whose name begins with prefix, such as "links{client} 1", without
// those that are 0. A histogram is the number of its observations and their sum.
func read(t *testing.T, from prometheus.Gatherer, prefix string) []string {
	t.Helper()
	families, err := from.Gather()
	testkit.Must(t, err)
	var lines []string
	for _, family := range families {
		name := strings.TrimPrefix(family.GetName(), "mpreg_")
		for _, m := range family.GetMetric() {
			labels := make(map[string]string)
			for _, label := range m.GetLabel() {
				labels[label.GetName()] = label.GetValue()
			}
			line := name
			if len(labels) > 0 {
				var texts []string
				for _, key := range slices.Sorted(maps.Keys(labels)) {
					texts = append(texts, labels[key])
				}
				line += "{" + strings.Join(texts, " ") + "}"
			}
			if h := m.GetHistogram(); h != nil {
				lines = append(lines, fmt.Sprint(line, " ", h.GetSampleCount(), " ", h.GetSampleSum()))
			} else if v := m.GetCounter().GetValue() + m.GetGauge().GetValue(); v != 0 {
				lines = append(lines, fmt.Sprint(line, " ", v))
			}
		}
	}
	return slices.DeleteFunc(lines, func(line string) bool { return !strings.HasPrefix(line, prefix) })
}
