package kubetest_test

import (
	"bytes"
	"crypto/tls"
	"errors"
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"github.com/mpreg/mpreg/internal/testkit"
)

const replicas = 3 // of each service

var (
	shopLabels   = map[string]string{"cluster": "shop"}
	pricesLabels = map[string]string{"app": "prices"}
	ordersLabels = map[string]string{"app": "orders"}

	// shopCalls are a function of the tutorial, which calls the other service, and one of each worker.
	shopCalls = map[string]any{"orders.Place": object{"Article": "pen"}, "orders.Invoice": 1, "orders.Label": 1}
)

// testShop follows the tutorial, and then changes and breaks its services while they are called.
func testShop(t *testing.T, c *cluster) {
	for _, heading := range []string{"Issue certificates", "Say who may call what", "Deploy"} {
		tutorial(t, heading).run(t)
	}
	awaitCluster(t, c.awaitPods(t, 2*replicas, shopLabels))
	tutorial(t, "Deploy").checkConsole(t)
	installOperator(t)
	tutorial(t, "Collect metrics").run(t)
	metrics := startOperator(t, c)
	for line := range strings.Lines(tutorial(t, "Connect a client").blocks(t, "ini")[0]) {
		name, value, _ := strings.Cut(strings.TrimSpace(line), "=")
		t.Setenv(name, value)
	}
	startWorkers(t, c)
	metrics.awaitScrapes(t, 2*replicas)

	t.Run("Changes", func(t *testing.T) { testChanges(t, c, metrics) })
	t.Run("Overload", func(t *testing.T) { testOverload(t, c, metrics) })
	t.Run("KilledPod", func(t *testing.T) { testKilledPod(t, c, metrics) })
}

// startWorkers adds the test's own callers to the access file, and starts a worker in each language.
func startWorkers(t *testing.T, c *cluster) {
	t.Helper()
	shell(t, fmt.Sprintf(`mpreg token tls/worker.token
mpreg token tls/batch.token
cat >> access.toml <<END
[[caller]]
name = "worker"
token = "$(mpreg token --hash tls/worker.token)"
offer = true

[[caller]]
name = "batch"
token = "$(mpreg token --hash tls/batch.token)"
call = ["orders.*"]
rate = %d
END
kubectl create secret generic shop-access --from-file=access.toml --dry-run=client -o yaml | kubectl replace -f -`, batchRate))
	for _, p := range c.awaitPods(t, 2*replicas, shopLabels) {
		await(t, "the new access file", func() error {
			if readFile(t, p.root("etc/mpreg/access/access.toml")) != readFile(t, "access.toml") {
				return fmt.Errorf("%s has the old one", p.Metadata.Name)
			}
			return nil
		})
	}
	pause(t.Context(), 2*time.Second) // a node reloads the file within 1 s, and a worker exits if it is rejected

	clusterID := find(t, string(tutorial(t, "Connect a client")), "`(MPREG_CLUSTER_ID=.*?)`")
	for _, interpreter := range []testkit.Interpreter{testkit.Python(t), testkit.NodeJS(t)} {
		script := testkit.Root("test", "kubetest", "testdata", "worker"+interpreter.Extension)
		daemon(t, "worker-"+interpreter.Name, interpreter.With(clusterID, "MPREG_TOKEN_FILE=tls/worker.token").Command(t.Context(), script))
	}
	for _, p := range c.kubelet.list(ordersLabels) {
		await(t, "the workers' functions", func() error {
			_, invoiceErr := p.mpreg(t, "call", "orders.Invoice", "1")
			_, labelErr := p.mpreg(t, "call", "orders.Label", "1")
			return errors.Join(invoiceErr, labelErr)
		})
	}
}

// testChanges checks that callers, workers and operators notice nothing of a rollout, a renewal or a scaling.
func testChanges(t *testing.T, c *cluster, metrics prometheus) {
	callers := startCallers(t, shopCalls)
	token := strings.TrimSpace(readFile(t, "tls/web.token"))
	defer callers.stopAndCheck(t)
	defer checkAlerts(t, metrics)
	defer watchPods(t, c, "doctor --fail-on warning", shopLabels, func(p *pod) error {
		_, err := p.mpreg(t, "doctor", "--fail-on", "warning")
		return err
	})()
	defer watchPods(t, c, "denials of orders.Place to prices", pricesLabels, func(p *pod) error {
		// The client web may place orders, but not through prices. Only the provider can deny that.
		return errors.Join(wantDenied(t, p), wantDenied(t, p, "--token", token))
	})()
	for _, step := range []struct {
		name string
		run  func()
	}{
		{"rollout", func() { rollOut(t, c) }},
		{"renewal", func() { renewCertificates(t, c) }},
		{"scaling to 12", func() { scale(t, c, metrics, 12) }},
		{"scaling back", func() { scale(t, c, metrics, replicas) }},
		{"settling", func() {
			pause(t.Context(), 30*time.Second) // in which CoreDNS can still list the removed pods
			awaitNoAlerts(t, metrics)
		}},
	} {
		callers.awaitCalls(t, 50)
		t.Logf("%s %s", time.Now().Format(time.TimeOnly), step.name)
		step.run()
	}
	callers.awaitCalls(t, 50)
}

func rollOut(t *testing.T, c *cluster) {
	t.Helper()
	replaceInFile(t, "services.go", "1250", "1300")
	tutorial(t, "Roll out a new version").run(t)
	for _, p := range c.awaitPods(t, 2*replicas, shopLabels) {
		if out, err := p.mpreg(t, "call", "prices.Price", "pen"); err != nil || !strings.Contains(out, "1300") {
			t.Errorf("after the rollout, %s gets the price %q, %v; want the new one, 1300", p.Metadata.Name, out, err)
		}
	}
}

// renewCertificates waits until the running pods present the new certificates.
func renewCertificates(t *testing.T, c *cluster) {
	t.Helper()
	issued := func(name string) tls.Certificate {
		certificate, err := tls.LoadX509KeyPair("tls/"+name+".pem", "tls/"+name+"-key.pem")
		testkit.Must(t, err)
		return certificate
	}
	pods := c.kubelet.list(shopLabels)
	presents := func(p *pod) error {
		config := &tls.Config{InsecureSkipVerify: true, Certificates: []tls.Certificate{issued("web")}} // it is compared instead
		conn, err := tls.Dial("tcp", p.endpoint("mpreg"), config)
		if err != nil {
			return err
		}
		defer conn.Close()
		got, want := conn.ConnectionState().PeerCertificates[0], issued(p.Metadata.Labels["app"]).Leaf
		if !bytes.Equal(got.Raw, want.Raw) {
			return fmt.Errorf("%s presents the serial number %v, want %v", p.Metadata.Name, got.SerialNumber, want.SerialNumber)
		}
		return nil
	}
	for _, p := range pods {
		testkit.Must(t, presents(p))
	}
	prices, orders := issued("prices").Leaf, issued("orders").Leaf
	tutorial(t, "Issue certificates").run(t)
	if prices.Equal(issued("prices").Leaf) || orders.Equal(issued("orders").Leaf) {
		t.Fatal("the tutorial's commands have not renewed both certificates")
	}
	for _, p := range pods {
		await(t, "the new certificate", func() error { return presents(p) })
	}
}

// scale waits until each service has n replicas, which are scraped and form one cluster.
func scale(t *testing.T, c *cluster, metrics prometheus, n int) {
	t.Helper()
	shell(t, fmt.Sprintf("kubectl scale deployment/prices deployment/orders --replicas=%d", n))
	c.awaitPods(t, 2*n, shopLabels)
	metrics.awaitScrapes(t, 2*n)
	await(t, "all nodes to know each other", func() error {
		others, err := metrics.query(t.Context(), fmt.Sprintf(`mpreg_members{state="alive"} != %d`, 2*n))
		if err != nil || len(others) > 0 {
			return fmt.Errorf("got %v, %v", others, err)
		}
		return nil
	})
}

// wantDenied calls orders.Place from a pod, and returns an error unless node_call denies the call.
func wantDenied(t *testing.T, p *pod, flags ...string) error {
	out, err := p.mpreg(t, append([]string{"call", "orders.Place", `{"Article": "pen"}`}, flags...)...)
	if err == nil {
		t.Errorf("%s has placed an order: %s", p.Metadata.Name, out) // even a pod that is stopping must not
		return errors.New("the call was allowed")
	}
	if text := err.Error(); !strings.Contains(text, "permission_denied") || !strings.Contains(text, "node_call") {
		return err
	}
	return nil
}

// watchPods keeps running a check in random pods that are ready. The returned function stops, and reports the failures.
func watchPods(t *testing.T, c *cluster, what string, labels map[string]string, check func(*pod) error) (finish func()) {
	var outcomes tally
	stop := repeat(t, 2*time.Second, func() {
		pods := serving(c.kubelet.list(labels))
		if len(pods) == 0 {
			outcomes.add("no pod is ready")
			return
		}
		// A node that has begun to stop is right to say so, and may exit before the command does.
		p := pods[rand.N(len(pods))]
		if err := check(p); err == nil || p.deleted.Err() == nil {
			outcomes.addError(err)
		}
	})
	return func() {
		stop()
		outcomes.check(t, what)
	}
}

// checkAlerts fails the test if an alert has fired since Prometheus started, or if it has not evaluated the rules.
func checkAlerts(t *testing.T, metrics prometheus) {
	t.Helper()
	if recorded, err := metrics.query(t.Context(), "mpreg:calls:rate5m > 0"); err != nil || len(recorded) == 0 {
		t.Errorf("the rules have recorded no calls: %v", err)
	}
	alerts, err := metrics.query(t.Context(), "count_over_time(ALERTS[1h])")
	testkit.Must(t, err)
	pending := map[string]float64{}
	for _, alert := range alerts {
		if name := alert.Metric["alertname"]; alert.Metric["alertstate"] == "firing" {
			t.Errorf("an alert has fired: %v", alert.Metric)
		} else {
			pending[name] = max(pending[name], alert.number())
		}
	}
	t.Logf("the most evaluations for which each alert was pending: %v", pending)
}

// awaitNoAlerts waits until no alert is pending, because one that is could fire after the test.
func awaitNoAlerts(t *testing.T, metrics prometheus) {
	t.Helper()
	await(t, "pending alerts to end", func() error {
		if alerts, err := metrics.query(t.Context(), `ALERTS{alertstate="pending"}`); err != nil || len(alerts) > 0 {
			return fmt.Errorf("got %v, %v", alerts, err)
		}
		return nil
	})
}
