package mpregprom_test

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/prometheus/client_golang/prometheus"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/internal/testkit"
	"github.com/mpreg/mpreg/internal/testkit/nodetest"
	"github.com/mpreg/mpreg/mpregprom"
)

// TestSeveralNodes checks that a registerer accepts several nodes only if each has a label.
func TestSeveralNodes(t *testing.T) {
	a, b := nodetest.Serve(t, mpreg.Config{Name: "a"}), nodetest.Serve(t, mpreg.Config{Name: "b"})
	r := register(t, a)
	if err := mpregprom.Register(r, b); err == nil || !strings.Contains(err.Error(), "WrapRegistererWith") {
		t.Errorf("a second node: %v", err)
	}
	all := prometheus.NewPedanticRegistry()
	for _, s := range []*mpreg.Server{a, b} {
		testkit.Must(t, mpregprom.Register(prometheus.WrapRegistererWith(prometheus.Labels{"of": s.Name()}, all), s))
	}
	if diff := cmp.Diff([]string{"ready{a} 1", "ready{b} 1"}, read(t, all, "ready")); diff != "" {
		t.Errorf("(-want +got):\n%s", diff)
	}
}

// asked is a registerer that only records its collectors.
type asked struct {
	prometheus.Registerer

	collector prometheus.Collector
}

func (a *asked) Register(c prometheus.Collector) error {
	a.collector = c
	return nil
}

// TestDocumented: a page of the documentation has a line for each metric, with its labels.
func TestDocumented(t *testing.T) {
	pages, err := filepath.Glob("../docs/*/*.md")
	testkit.Must(t, err)
	var docs strings.Builder
	for _, page := range pages {
		text, err := os.ReadFile(page)
		testkit.Must(t, err)
		docs.Write(text)
	}
	var metrics asked
	testkit.Must(t, mpregprom.Register(&metrics, nodetest.NewServer(t, mpreg.Config{})))
	descs := make(chan *prometheus.Desc, 100)
	metrics.collector.Describe(descs)
	close(descs)
	for desc := range descs {
		parts := regexp.MustCompile(`fqName: "(\w+)".*variableLabels: {([\w,]*)}`).FindStringSubmatch(desc.String())
		if parts == nil {
			t.Fatalf("how is %s called?", desc)
		}
		line := "| `" + parts[1] + "` | "
		if labels := parts[2]; labels != "" {
			line += "`" + strings.ReplaceAll(labels, ",", "`, `") + "`"
		}
		if !strings.Contains(docs.String(), line) {
			t.Errorf("docs have no line that begins with %q", line)
		}
	}
}
