package kubetest_test

import (
	"fmt"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/mpreg/mpreg/internal/testkit"
)

// testStatefulSet follows the comments of deploy/kubernetes.yaml, and uses its nodes as they say.
func testStatefulSet(t *testing.T, c *cluster) {
	dir := t.TempDir()
	t.Chdir(dir)
	manifest := readFile(t, testkit.Root("deploy", "kubernetes.yaml"))
	writeFile(t, "kubernetes.yaml", manifest)
	shell(t, fmt.Sprintf("docker build -t mpreg:local -f %s %s", testkit.Root("deploy", "Dockerfile"), work("shop", "bin")))
	shell(t, strings.ReplaceAll(find(t, manifest, `((?:\n#   .*)+)`), "\n#", "\n"))
	labels := map[string]string{"app": "mpreg"}
	pods := c.awaitPods(t, 3, labels)
	awaitCluster(t, pods)
	shell(t, find(t, manifest, `"(kubectl exec .* doctor)"`))

	t.Run("Clients", func(t *testing.T) {
		t.Setenv("MPREG_URL", find(t, manifest, `Python and JavaScript, they connect to (\S+)\.`))
		t.Setenv("MPREG_TLS_CA", "tls/ca.pem")
		t.Setenv("MPREG_TOKEN_FILE", "cluster.token")
		callers := startCallers(t, map[string]any{"echo": "hi"})
		callers.awaitCalls(t, 10)
		callers.stopAndCheck(t)
	})
	for _, sample := range []string{"dashboards", "deploy"} {
		t.Run("ScrapeAsIn/"+sample, func(t *testing.T) {
			config := readFile(t, testkit.Root(sample, "prometheus.yml"))
			config = regexp.MustCompile(`# (\w+: )`).ReplaceAllString(config, "$1") // the settings for a token and TLS
			config = strings.NewReplacer("/etc/prometheus/mpreg.token", filepath.Join(dir, "cluster.token"),
				"/etc/prometheus/ca.pem", filepath.Join(dir, "tls", "ca.pem")).Replace(config)
			config = regexp.MustCompile(`targets: \[.*`).ReplaceAllString(config,
				fmt.Sprintf("targets: [%q, %q, %q]", pods[0].endpoint("mpreg"), pods[1].endpoint("mpreg"), pods[2].endpoint("mpreg")))
			startPrometheus(t, config).awaitScrapes(t, len(pods))
		})
	}
	shell(t, "kubectl delete -f kubernetes.yaml")
	c.awaitPods(t, 0, labels)
}
