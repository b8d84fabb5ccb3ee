package hosttest_test

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

// TestKubernetes runs nodes with the environment that deploy/kubernetes.yaml gives them, at hosts with the
// names that Kubernetes gives them, and with secrets that were made as the file says.
func TestKubernetes(t *testing.T) {
	n := newCluster(t)
	manifest, err := os.ReadFile("../../deploy/kubernetes.yaml")
	if err != nil {
		t.Fatal(err)
	}
	secrets := secretsOf(t, n)
	hosts := []*host{n.host("mpreg-0", west), n.host("mpreg-1", west), n.host("mpreg-2", east)}
	names := "127.0.0.1 localhost\n"
	for _, h := range hosts {
		names += fmt.Sprintf("%s %s.mpreg.default.svc mpreg.default.svc\n", h.address, h.name)
	}
	var variables []string // of the first node, which a command uses too
	for i, h := range hosts {
		h.knowsHosts(names)
		var env []string
		for _, found := range regexp.MustCompile(`\{name: (\w+), value: "?([^"}]+)"?\}`).FindAllStringSubmatch(string(manifest), -1) {
			value := strings.NewReplacer("$(POD)", h.name, "/etc/mpreg", secrets).Replace(found[2])
			env = append(env, found[1]+"="+value)
		}
		if len(env) < 8 {
			t.Fatalf("the environment has only %q", env)
		}
		cmd := h.command(t.Context(), binary(t), "serve", "--log-format=json")
		cmd.Env = append(cmd.Env, env...)
		launch(t, "node "+h.name, cmd).line()
		if i == 0 {
			variables = env
		}
	}
	token, err := os.ReadFile(filepath.Join(secrets, "token", "token"))
	if err != nil {
		t.Fatal(err)
	}
	until(t, "a caller is told of three nodes", func() (string, bool) {
		cmd := hosts[0].command(t.Context(), binary(t), "peers", "--url", "dns+wss://mpreg.default.svc:6747")
		cmd.Env = append(append(cmd.Env, variables...), "MPREG_TOKEN="+strings.TrimSpace(string(token)))
		out, err := cmd.CombinedOutput()
		return fmt.Sprintf("%s%v", out, err), err == nil && strings.Count(string(out), "alive") == len(hosts)
	})
}

// secretsOf makes the secrets as the manifest says, and returns the directory into which Kubernetes would
// put them.
func secretsOf(t *testing.T, n *network) string {
	t.Helper()
	h := n.host("admin", west)
	dir := t.TempDir()
	for _, args := range [][]string{
		{"cert", "--dir", "tls", "mpreg.default.svc", "*.mpreg.default.svc"},
		{"token", "cluster.token"},
	} {
		cmd := h.command(t.Context(), binary(t), args...)
		cmd.Dir = dir
		if out, err := cmd.CombinedOutput(); err != nil {
			t.Fatalf("mpreg %q: %v\n%s", args, err, out)
		}
	}
	for name, from := range map[string]string{
		"tls/ca.crt":  "tls/ca.pem",
		"tls/tls.crt": "tls/mpreg.default.svc.pem",
		"tls/tls.key": "tls/mpreg.default.svc-key.pem",
		"token/token": "cluster.token",
	} {
		into := filepath.Join(dir, "mounted", name)
		if err := os.MkdirAll(filepath.Dir(into), 0o700); err != nil {
			t.Fatal(err)
		}
		if err := os.Rename(filepath.Join(dir, from), into); err != nil {
			t.Fatal(err)
		}
	}
	return filepath.Join(dir, "mounted")
}

// knowsHosts gives programs on the host an /etc/hosts of their own.
func (h *host) knowsHosts(text string) {
	h.t.Helper()
	dir := "/etc/netns/" + h.namespace
	h.t.Cleanup(func() { _ = os.RemoveAll(dir) })
	if err := os.MkdirAll(dir, 0o755); err != nil {
		h.t.Fatal(err)
	}
	if err := os.WriteFile(filepath.Join(dir, "hosts"), []byte(text), 0o644); err != nil {
		h.t.Fatal(err)
	}
}
