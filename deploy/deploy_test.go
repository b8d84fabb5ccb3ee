// Package deploy_test holds the files of this directory against the types of the programs that read them. It
// is a module of its own, because these types are large.
package deploy_test

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/compose-spec/compose-go/v2/cli"
	"github.com/compose-spec/compose-go/v2/types"
	apps "k8s.io/api/apps/v1"
	core "k8s.io/api/core/v1"
	policy "k8s.io/api/policy/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	"sigs.k8s.io/yaml"
)

func read(t *testing.T, name string) string {
	t.Helper()
	text, err := os.ReadFile(name)
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

func readKubernetes(t *testing.T) (service core.Service, set apps.StatefulSet, budget policy.PodDisruptionBudget) {
	t.Helper()
	decode(t, "kubernetes.yaml", &service, &set, &budget)
	return service, set, budget
}

// decode reads the documents of a manifest into objects, and rejects unknown fields.
func decode(t *testing.T, name string, objects ...any) {
	t.Helper()
	documents := strings.Split(read(t, name), "\n---\n")
	if len(documents) != len(objects) {
		t.Fatalf("want %d objects, got %d", len(objects), len(documents))
	}
	for i, object := range objects {
		if err := yaml.UnmarshalStrict([]byte(documents[i]), object); err != nil {
			t.Fatalf("object %d: %v", i, err)
		}
	}
}

func TestKubernetes(t *testing.T) {
	service, set, budget := readKubernetes(t)
	pod := set.Spec.Template
	for what, selector := range map[string]map[string]string{
		"the service": service.Spec.Selector, "the set": set.Spec.Selector.MatchLabels, "the budget": budget.Spec.Selector.MatchLabels,
	} {
		for label, value := range selector {
			if pod.Labels[label] != value {
				t.Errorf("%s selects %s=%s, and the pods have %q", what, label, value, pod.Labels[label])
			}
		}
	}
	if set.Spec.ServiceName != service.Name {
		t.Errorf("the nodes have their names from %q, and the service is %q", set.Spec.ServiceName, service.Name)
	}
	node, mounted := pod.Spec.Containers[0], make(map[string]bool)
	for _, volume := range pod.Spec.Volumes {
		mounted[volume.Name] = true
	}
	for _, mount := range node.VolumeMounts {
		if !mounted[mount.Name] {
			t.Errorf("there is no volume %q", mount.Name)
		}
	}
	for _, probe := range []*core.Probe{node.LivenessProbe, node.ReadinessProbe} {
		if probe.HTTPGet.Port.StrVal != node.Ports[0].Name || probe.HTTPGet.Scheme != core.URISchemeHTTPS {
			t.Errorf("the probe asks %+v", probe.HTTPGet)
		}
	}
}

func readCompose(t *testing.T) *types.Project {
	t.Helper()
	options, err := cli.NewProjectOptions([]string{"compose.yaml"})
	if err != nil {
		t.Fatal(err)
	}
	project, err := options.LoadProject(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	return project
}

func TestCompose(t *testing.T) {
	project := readCompose(t)
	for _, name := range []string{"a", "b", "c"} {
		peers := project.Services[name].Environment["MPREG_PEERS"]
		if peers == nil || !strings.Contains(*peers, "ws://"+name+":6747") {
			t.Errorf("the peers of all nodes lack %s", name)
		}
	}
	for _, service := range project.Services {
		for _, volume := range service.Volumes {
			if _, err := os.Stat(volume.Source); err != nil {
				t.Errorf("%s: %v", service.Name, err)
			}
		}
	}
}

func TestStrictSecurity(t *testing.T) {
	for _, name := range []string{"Dockerfile", "compose.yaml", "kubernetes.yaml", "mpreg.service"} {
		if got := find(t, name, `^[^#\n]*MPREG_STRICT_SECURITY.*(true|false)`); got != "true" {
			t.Errorf("%s sets MPREG_STRICT_SECURITY to %s, want true", name, got)
		}
	}
}

// TestSystemd checks the unit with systemd's own tool. ExecStart has to name a program that exists.
func TestSystemd(t *testing.T) {
	tool, err := exec.LookPath("systemd-analyze")
	if err != nil {
		t.Skip("systemd-analyze is not there")
	}
	file := filepath.Join(t.TempDir(), "mpreg.service")
	text := strings.Replace(read(t, "mpreg.service"), "ExecStart=/usr/local/bin/mpreg", "ExecStart=/bin/true", 1)
	if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	if out, err := exec.Command(tool, "verify", file).CombinedOutput(); err != nil || len(out) > 0 {
		t.Errorf("%v\n%s", err, out)
	}
}

// TestSystemdAllowsNetlink: a node that listens on all interfaces asks netlink for the addresses to advertise.
func TestSystemdAllowsNetlink(t *testing.T) {
	if families := find(t, "mpreg.service", `^RestrictAddressFamilies=(.*)`); !strings.Contains(families, "AF_NETLINK") {
		t.Errorf("the unit allows only %s", families)
	}
}

// TestSystemdRunsWorkers: workers may compile code, may run out of memory, and are replaced by a reload.
func TestSystemdRunsWorkers(t *testing.T) {
	if strings.Contains(read(t, "mpreg.service"), "\nMemoryDenyWriteExecute=") {
		t.Error("the unit forbids JIT compilers")
	}
	for setting, want := range map[string]string{"OOMPolicy": "continue", "ExecReload": "kill -USR2 $MAINPID"} {
		if got := find(t, "mpreg.service", `^`+setting+`=(.*)`); got != want {
			t.Errorf("%s=%s, want %s", setting, got, want)
		}
	}
}

// TestImageHasRootCertificates: the last stage has a bundle in the first place where crypto/x509 looks.
func TestImageHasRootCertificates(t *testing.T) {
	for _, name := range []string{"Dockerfile", "shop/Dockerfile"} {
		directory := find(t, name, `^FROM scratch\n(?s:.*)^COPY .*/ca-certificates\.crt (.*)`)
		if directory != "/etc/ssl/certs/" {
			t.Errorf("%s has the certificates in %s", name, directory)
		}
	}
}

// TestKubernetesMemory checks the settings that a node cannot derive from its memory limit.
func TestKubernetesMemory(t *testing.T) {
	const mib = 1 << 20
	_, set, _ := readKubernetes(t)
	pod := set.Spec.Template.Spec
	node := pod.Containers[0]
	env := environment(node)
	setting := func(name string) int64 {
		t.Helper()
		quantity, err := resource.ParseQuantity(strings.TrimSuffix(env[name], "B"))
		if err != nil || quantity.Sign() <= 0 {
			t.Fatalf("%s=%q is no limit: %v", name, env[name], err)
		}
		return quantity.Value()
	}
	limit := node.Resources.Limits.Memory().Value()
	if graph := 32*mib + 3*setting("MPREG_MAX_PARALLEL")*8*mib; graph > limit/10*8 {
		t.Errorf("a first graph with results of 8 MiB may need %d MiB, want at most 80%% of the limit of %d MiB", graph/mib, limit/mib)
	}
	if requested := node.Resources.Requests.Memory().Value(); requested < limit {
		t.Errorf("the pod requests %d MiB, want the %d MiB that it may use", requested/mib, limit/mib)
	}
	i := slices.IndexFunc(pod.Volumes, func(v core.Volume) bool { return v.Name == "tmp" })
	tmp, spill := pod.Volumes[i].EmptyDir, 2*setting("MPREG_MAX_LEASE_BYTES")
	if tmp.Medium != core.StorageMediumDefault || tmp.SizeLimit == nil || tmp.SizeLimit.Value() <= spill {
		t.Errorf("the volume %v must be on disk and hold more than %d MiB", tmp, spill/mib)
	}
}

func environment(c core.Container) map[string]string {
	env := make(map[string]string)
	for _, variable := range c.Env {
		env[variable.Name] = variable.Value
	}
	return env
}

// find returns the first group of a pattern in a file.
func find(t *testing.T, name, pattern string) string {
	t.Helper()
	match := regexp.MustCompile("(?m)" + pattern).FindStringSubmatch(read(t, name))
	if match == nil {
		t.Fatalf("nothing in %s matches %s", name, pattern)
	}
	return match[1]
}
