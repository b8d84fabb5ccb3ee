package kubetest_test

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
	"os"
	"os/exec"
	"strconv"
	"testing"
	"time"

	"github.com/mpreg/mpreg/internal/testkit"
)

// prometheus is the address of a running server.
type prometheus string

// startPrometheus runs a server until the test ends. Its configuration is beside a copy of the alerts.
func startPrometheus(t *testing.T, config string) prometheus {
	t.Helper()
	dir, address := t.TempDir(), "127.0.0.1:"+testkit.FreePort(t)
	writeFile(t, dir+"/alerts.yml", readFile(t, testkit.Root("dashboards", "alerts.yml")))
	daemon(t, "prometheus", exec.Command("prometheus", "--config.file="+writeFile(t, dir+"/prometheus.yml", config),
		"--storage.tsdb.path="+dir+"/data", "--web.listen-address="+address))
	return prometheus(address)
}

// sample is an element of a query's result.
type sample struct {
	Metric map[string]string
	Value  [2]any // the time, and the value as text
}

func (s sample) number() float64 {
	n, _ := strconv.ParseFloat(s.Value[1].(string), 64) // Prometheus has formatted it
	return n
}

func (p prometheus) query(ctx context.Context, expr string) ([]sample, error) {
	return p.queryAt(ctx, expr, time.Now())
}

func (p prometheus) queryAt(ctx context.Context, expr string, at time.Time) ([]sample, error) {
	target := "http://" + string(p) + "/api/v1/query?" + url.Values{"query": {expr}, "time": {at.Format(time.RFC3339Nano)}}.Encode()
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, target, http.NoBody)
	if err != nil {
		return nil, err
	}
	response, err := prober.RoundTrip(request)
	if err != nil {
		return nil, err
	}
	defer response.Body.Close()
	var body struct {
		Error string
		Data  struct{ Result []sample }
	}
	if err := json.NewDecoder(response.Body).Decode(&body); err != nil || body.Error != "" {
		return nil, fmt.Errorf("%s: %s %s %v", expr, response.Status, body.Error, err)
	}
	return body.Data.Result, nil
}

// awaitScrapes waits until there are n targets, each of which has been scraped as a ready node from now on.
func (p prometheus) awaitScrapes(t *testing.T, n int) {
	t.Helper()
	expr := fmt.Sprintf("up unless (mpreg_ready == 1 and timestamp(mpreg_ready) > %d)", time.Now().Unix()+1)
	await(t, fmt.Sprintf("scrapes of %d nodes", n), func() error {
		if all, err := p.query(t.Context(), "up"); err != nil || len(all) != n {
			return fmt.Errorf("the targets are %v, %v", all, err)
		}
		if waiting, err := p.query(t.Context(), expr); err != nil || len(waiting) > 0 {
			return fmt.Errorf("these have not been scraped: %v, %v", waiting, err)
		}
		return nil
	})
}

// nextScrape waits for a successful scrape of a pod, and returns its time.
func (p prometheus) nextScrape(t *testing.T, target *pod) (at time.Time) {
	t.Helper()
	expr := fmt.Sprintf("timestamp(mpreg_ready{pod=%q}) * 1000 > %d", target.Metadata.Name, time.Now().UnixMilli())
	await(t, "a scrape of "+target.Metadata.Name, func() error {
		samples, err := p.query(t.Context(), expr)
		if err != nil || len(samples) != 1 {
			return fmt.Errorf("got %v, %v", samples, err)
		}
		at = time.UnixMilli(int64(samples[0].number()))
		return nil
	})
	return at
}

// podMonitorDefinition lets the API server store a PodMonitor. The tests of the directory deploy check its fields.
const podMonitorDefinition = `apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata: {name: podmonitors.monitoring.coreos.com}
spec:
  group: monitoring.coreos.com
  scope: Namespaced
  names: {kind: PodMonitor, plural: podmonitors}
  versions:
    - {name: v1, served: true, storage: true, schema: {openAPIV3Schema: {type: object, x-kubernetes-preserve-unknown-fields: true}}}
`

type secretKey struct{ Name, Key string }

type podMonitor struct {
	Metadata struct{ Name string }
	Spec     struct {
		Selector            struct{ MatchLabels map[string]string }
		PodMetricsEndpoints []struct {
			Port, Interval, Scheme string
			TLSConfig              struct {
				ServerName string
				CA, Cert   struct{ Secret secretKey }
				KeySecret  secretKey
			}
		}
	}
}

// installOperator does the part of the Prometheus Operator's installation that "kubectl apply" needs.
func installOperator(t *testing.T) {
	t.Helper()
	definition := writeFile(t, work("podmonitors.yaml"), podMonitorDefinition)
	shell(t, "kubectl apply -f "+definition)
	await(t, "the kind PodMonitor", func() error {
		_, err := kubectl(t.Context(), "get", "podmonitors")
		return err
	})
}

// startOperator stands in for the Prometheus Operator: it starts a server that scrapes what the only PodMonitor selects.
// The targets come from a file, because Debian builds Prometheus without the discovery of pods.
func startOperator(t *testing.T, c *cluster) prometheus {
	t.Helper()
	var list struct{ Items []podMonitor }
	testkit.Must(t, json.Unmarshal([]byte(shell(t, "kubectl get podmonitors -o json")), &list))
	if len(list.Items) != 1 {
		t.Fatalf("got %d PodMonitors, want 1", len(list.Items))
	}
	monitor, endpoint := list.Items[0], list.Items[0].Spec.PodMetricsEndpoints[0]
	file := func(from secretKey) string {
		files, err := c.api.secret(t.Context(), from.Name)
		testkit.Must(t, err)
		return writeFile(t, work("operator", from.Name, from.Key), string(files[from.Key]))
	}
	targets := work("operator", "targets.json")
	config, err := json.Marshal(object{
		"global":     object{"scrape_interval": endpoint.Interval, "evaluation_interval": endpoint.Interval},
		"rule_files": []string{"alerts.yml"},
		"scrape_configs": []object{{
			"job_name": "default/" + monitor.Metadata.Name, "scheme": endpoint.Scheme,
			"file_sd_configs": []object{{"files": []string{targets}}},
			"tls_config": object{
				"server_name": endpoint.TLSConfig.ServerName, "ca_file": file(endpoint.TLSConfig.CA.Secret),
				"cert_file": file(endpoint.TLSConfig.Cert.Secret), "key_file": file(endpoint.TLSConfig.KeySecret),
			},
		}},
	})
	testkit.Must(t, err)
	repeat(t, time.Second, func() {
		groups := []object{}
		for _, p := range c.kubelet.list(monitor.Spec.Selector.MatchLabels) {
			groups = append(groups, object{"targets": []string{p.endpoint(endpoint.Port)}, "labels": object{"pod": p.Metadata.Name}})
		}
		text, _ := json.Marshal(groups) // strings always encode
		if err := os.WriteFile(targets+".new", text, 0o600); err != nil {
			t.Error(err)
		} else if err := os.Rename(targets+".new", targets); err != nil {
			t.Error(err)
		}
	})
	return startPrometheus(t, string(config))
}
