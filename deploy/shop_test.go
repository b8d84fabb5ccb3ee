package deploy_test

import (
	"cmp"
	"maps"
	"path"
	"slices"
	"strings"
	"testing"
	"time"

	monitoring "github.com/prometheus-operator/prometheus-operator/pkg/apis/monitoring/v1" //nolint:depguard // no program imports this
	apps "k8s.io/api/apps/v1"
	core "k8s.io/api/core/v1"
	policy "k8s.io/api/policy/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	"k8s.io/apimachinery/pkg/labels"
	"sigs.k8s.io/yaml"
)

// shop holds the objects of shop/shop.yaml.
type shop struct {
	settings core.ConfigMap
	headless core.Service
	services [2]struct {
		deployment apps.Deployment
		service    core.Service
		budget     policy.PodDisruptionBudget
	}
}

func readShop(t *testing.T) *shop {
	t.Helper()
	s := new(shop)
	objects := []any{&s.settings, &s.headless}
	for i := range s.services {
		objects = append(objects, &s.services[i].deployment, &s.services[i].service, &s.services[i].budget)
	}
	decode(t, "shop/shop.yaml", objects...)
	return s
}

// TestShopSelectors: the headless Service selects the pods of both services, and every other object only those of its own.
func TestShopSelectors(t *testing.T) {
	s := readShop(t)
	for i, owner := range s.services {
		for j, other := range s.services {
			pod := labels.Set(other.deployment.Spec.Template.Labels)
			for what, selector := range map[string]labels.Set{
				"Deployment": owner.deployment.Spec.Selector.MatchLabels,
				"Service":    owner.service.Spec.Selector,
				"budget":     owner.budget.Spec.Selector.MatchLabels,
			} {
				if got := selector.AsSelector().Matches(pod); got != (i == j) {
					t.Errorf("the %s of %s selects the pods of %s: %t", what, owner.deployment.Name, other.deployment.Name, got)
				}
			}
		}
		if !labels.SelectorFromSet(s.headless.Spec.Selector).Matches(labels.Set(owner.deployment.Spec.Template.Labels)) {
			t.Errorf("the headless Service omits the pods of %s", owner.deployment.Name)
		}
	}
}

// TestShopServicesMatch: only the first service has comments, so the second must differ in nothing but its name.
func TestShopServicesMatch(t *testing.T) {
	s := readShop(t)
	var texts []string
	for _, service := range s.services {
		text, err := yaml.Marshal([]any{service.deployment, service.service, service.budget})
		if err != nil {
			t.Fatal(err)
		}
		texts = append(texts, strings.ReplaceAll(string(text), service.deployment.Name, "NAME"))
	}
	if texts[0] != texts[1] {
		t.Errorf("the services differ:\n%s\n%s", texts[0], texts[1])
	}
}

// TestShopPods checks what test/kubetest cannot show, because its calls are short and small.
func TestShopPods(t *testing.T) {
	s := readShop(t)
	pod := s.services[0].deployment.Spec.Template.Spec
	container, env := pod.Containers[0], maps.Clone(s.settings.Data)
	maps.Copy(env, environment(container))

	if env["MPREG_STRICT_SECURITY"] != "true" {
		t.Error("strict security is off")
	}
	lameDuck, probe := duration(t, env["MPREG_LAME_DUCK"]), container.ReadinessProbe
	if detection := time.Duration(probe.PeriodSeconds*cmp.Or(probe.FailureThreshold, 3)) * time.Second; lameDuck <= detection {
		t.Errorf("the lame-duck period is %v, and the readiness probe takes %v", lameDuck, detection)
	}
	needed := lameDuck + duration(t, cmp.Or(env["MPREG_DRAIN_TIMEOUT"], "30s")) + time.Second
	if grace := time.Duration(*pod.TerminationGracePeriodSeconds) * time.Second; grace <= needed {
		t.Errorf("a node is killed after %v, and may need %v", grace, needed)
	}
	tmp := pod.Volumes[slices.IndexFunc(pod.Volumes, func(v core.Volume) bool { return v.Name == "tmp" })].EmptyDir
	if leases := resource.MustParse(strings.TrimSuffix(env["MPREG_MAX_LEASE_BYTES"], "B")); tmp.SizeLimit.Value() <= 2*leases.Value() {
		t.Errorf("the volume tmp holds %v, want more than twice %v", tmp.SizeLimit, &leases)
	}
	for name, file := range env {
		inMount := func(m core.VolumeMount) bool { return m.MountPath == path.Dir(file) && m.SubPath == "" }
		if path.IsAbs(file) && !slices.ContainsFunc(container.VolumeMounts, inMount) {
			t.Errorf("%s is %s, which is in no volume that receives updates", name, file)
		}
	}
}

// TestShopPodMonitor reads the file with the operator's own types.
func TestShopPodMonitor(t *testing.T) {
	var monitor monitoring.PodMonitor
	decode(t, "shop/podmonitor.yaml", &monitor)
	s, endpoint := readShop(t), monitor.Spec.PodMetricsEndpoints[0]
	if !maps.Equal(monitor.Spec.Selector.MatchLabels, s.headless.Spec.Selector) {
		t.Errorf("it selects %v, and the nodes have %v", monitor.Spec.Selector.MatchLabels, s.headless.Spec.Selector)
	}
	if want := s.services[0].deployment.Spec.Template.Spec.Containers[0].Ports[0].Name; *endpoint.Port != want {
		t.Errorf("it scrapes the port %s, want %s", *endpoint.Port, want)
	}
	if err := endpoint.TLSConfig.Validate(); err != nil {
		t.Error(err)
	}
	if got, want := *endpoint.TLSConfig.ServerName, s.settings.Data["MPREG_TLS_SERVER_NAME"]; got != want {
		t.Errorf("it verifies the name %s, want %s", got, want)
	}
	if !strings.Contains(monitor.Name, "mpreg") {
		t.Errorf("the alerts do not recognize the job of %q before its first scrape", monitor.Name)
	}
}
