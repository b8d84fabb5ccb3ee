package dashboards_test

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/internal/testkit"
)

// tool returns the path of a program of Prometheus. Without it the test is skipped, unless
// MPREG_TEST_PROMETHEUS=require says that it is there.
func tool(t *testing.T, name string) string {
	t.Helper()
	return testkit.Program(t, "MPREG_TEST_PROMETHEUS", name)
}

// scraper is a Prometheus server that scrapes nodes until the test ends.
type scraper struct{ url string }

// readConfig returns the example of a configuration, for these nodes instead of those in the
// example. The server calls them by their names. It scrapes and judges every second, so that
// a test takes seconds where an operator waits for minutes. That is also the timeout of a scrape.
func readConfig(t *testing.T, nodes []*mpreg.Server) string {
	t.Helper()
	text, err := os.ReadFile("prometheus.yml")
	testkit.Must(t, err)
	var targets strings.Builder
	for _, s := range nodes {
		fmt.Fprintf(&targets, "\n      - {targets: [%s], labels: {instance: %s}}", address(t, s), s.Name())
	}
	config := regexp.MustCompile(`\n +- targets: .*`).ReplaceAllString(string(text), targets.String())
	return strings.ReplaceAll(config, "interval: 10s", "interval: 1s")
}

// runPrometheus starts a server with rules. It scrapes nodes.
func runPrometheus(t *testing.T, rules string, nodes []*mpreg.Server) *scraper {
	t.Helper()
	path, dir := tool(t, "prometheus"), t.TempDir()
	testkit.Must(t, errors.Join(
		os.WriteFile(filepath.Join(dir, "alerts.yml"), []byte(rules), 0o600),
		os.WriteFile(filepath.Join(dir, "prometheus.yml"), []byte(readConfig(t, nodes)), 0o600)))
	free := "127.0.0.1:" + testkit.FreePort(t)

	var log bytes.Buffer
	cmd := exec.CommandContext(t.Context(), path, "--config.file="+filepath.Join(dir, "prometheus.yml"),
		"--storage.tsdb.path="+filepath.Join(dir, "data"), "--web.listen-address="+free)
	cmd.Stderr = &log
	cmd.Cancel = func() error { return cmd.Process.Signal(syscall.SIGTERM) }
	cmd.WaitDelay = testkit.Patience
	testkit.Must(t, cmd.Start())
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		_ = cmd.Wait() // it was told to end
	}()
	t.Cleanup(func() { // t.Context has ended
		<-ended
		if t.Failed() {
			t.Log(log.String())
		}
	})
	p := &scraper{"http://" + free}
	testkit.Eventually(t, "ready", func() bool {
		select {
		case <-ended:
			t.Fatalf("prometheus has ended: %s", log.String())
		default:
		}
		return p.get(t.Context(), "/-/ready", nil) == nil
	})
	return p
}

// get reads a page of the server, as JSON if there is a place for it.
func (p *scraper) get(ctx context.Context, path string, into any) error {
	r, err := http.NewRequestWithContext(ctx, http.MethodGet, p.url+path, http.NoBody)
	if err != nil {
		return err
	}
	response, err := http.DefaultClient.Do(r)
	if err != nil {
		return err
	}
	defer response.Body.Close()
	if into != nil {
		return json.NewDecoder(response.Body).Decode(into)
	}
	if response.StatusCode != http.StatusOK {
		return errors.New(response.Status)
	}
	return nil
}

// series is one line of a panel.
type series struct {
	Metric map[string]string
	Value  [2]any   // of a query
	Values [][2]any // of a query over a time
}

// query returns the lines that a query has now. Lines without a number are left out.
func (p *scraper) query(t *testing.T, expression string) []series {
	t.Helper()
	return p.ask(t, "/api/v1/query?"+url.Values{"query": {expression}}.Encode())
}

// queryRange is query for each second from start to end.
func (p *scraper) queryRange(t *testing.T, expression string, start, end time.Time) []series {
	t.Helper()
	unix := func(at time.Time) string { return strconv.FormatInt(at.Unix(), 10) }
	return p.ask(t, "/api/v1/query_range?"+url.Values{"query": {expression}, "start": {unix(start)}, "end": {unix(end)}, "step": {"1"}}.Encode())
}

func (p *scraper) ask(t *testing.T, path string) (lines []series) {
	t.Helper()
	var answer struct {
		Error string
		Data  struct{ Result []series }
	}
	testkit.Must(t, p.get(t.Context(), path, &answer))
	if answer.Error != "" {
		t.Fatalf("%s: got %s, want Error %q", path, answer.Error, "")
	}
	for _, s := range answer.Data.Result {
		if s.Value[1] != "NaN" {
			lines = append(lines, s)
		}
	}
	return lines
}
