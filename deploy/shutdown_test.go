package deploy_test

import (
	"cmp"
	"regexp"
	"strconv"
	"testing"
	"time"
)

// TestShutdown checks that each deployment has a lame-duck period that outlasts the health check, and that it
// does not kill a node that is still draining.
func TestShutdown(t *testing.T) {
	type deployment struct {
		env  map[string]string
		stop time.Duration
	}
	_, set, _ := readKubernetes(t)
	pod := set.Spec.Template.Spec
	deployments := map[string]deployment{
		"kubernetes.yaml": {environment(pod.Containers[0]), time.Duration(*pod.TerminationGracePeriodSeconds) * time.Second},
		"mpreg.service":   {assignments(t, "mpreg.service", "Environment="), duration(t, find(t, "mpreg.service", `^TimeoutStopSec=(.*)`))},
		"Dockerfile":      {assignments(t, "Dockerfile", "ENV "), duration(t, find(t, "Dockerfile", `--stop-timeout (\d+)`)+"s")},
	}
	for name, service := range readCompose(t).Services {
		if service.Image == "mpreg" {
			deployments["compose.yaml: "+name] = deployment{service.Environment.ToMapping(), time.Duration(*service.StopGracePeriod)}
		}
	}

	falls, err := strconv.Atoi(find(t, "haproxy.cfg", ` fall (\d+)`))
	if err != nil {
		t.Fatal(err)
	}
	haproxy := duration(t, find(t, "haproxy.cfg", ` inter (\w+)`)) +
		time.Duration(falls-1)*duration(t, find(t, "haproxy.cfg", ` fastinter (\w+)`))
	probe := pod.Containers[0].ReadinessProbe
	detection := map[string]time.Duration{
		"kubernetes.yaml": time.Duration(probe.PeriodSeconds*cmp.Or(probe.FailureThreshold, 3)) * time.Second,
	}

	for name, d := range deployments {
		lameDuck := duration(t, cmp.Or(d.env["MPREG_LAME_DUCK"], "0"))
		if needed := max(haproxy, detection[name]); lameDuck <= needed {
			t.Errorf("%s: the lame-duck period is %v, and a health check takes %v", name, lameDuck, needed)
		}
		drain := duration(t, cmp.Or(d.env["MPREG_DRAIN_TIMEOUT"], "30s")) + time.Second // to cancel what is left
		if d.stop <= lameDuck+drain {
			t.Errorf("%s: a node is killed after %v, and may need %v", name, d.stop, lameDuck+drain)
		}
	}
}

// assignments returns the variables that the lines with the given prefix set.
func assignments(t *testing.T, name, prefix string) map[string]string {
	t.Helper()
	env := make(map[string]string)
	for _, line := range regexp.MustCompile("(?m)^"+prefix+"(.*)").FindAllStringSubmatch(read(t, name), -1) {
		for _, match := range regexp.MustCompile(`(\w+)=(\S+)`).FindAllStringSubmatch(line[1], -1) {
			env[match[1]] = match[2]
		}
	}
	return env
}

func duration(t *testing.T, text string) time.Duration {
	t.Helper()
	d, err := time.ParseDuration(text)
	if err != nil {
		t.Fatal(err)
	}
	return d
}
