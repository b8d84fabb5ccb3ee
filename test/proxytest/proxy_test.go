package proxytest_test

import (
	"bufio"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"os/exec"
	"os/user"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/internal/testkit"
	"github.com/mpreg/mpreg/internal/testkit/nodetest"
)

// proxy is a running load balancer.
type proxy struct {
	name    string
	address string
	tls     *tls.Config // for its clients
	http    *http.Client
	stats   string // address of HAProxy's statistics socket; empty for nginx
}

// nginxMain stands in for /etc/nginx/nginx.conf, whose paths only root can write.
const nginxMain = `
daemon off;
pid nginx.pid;
worker_processes 2;
events {}
http {
    access_log off;
    client_body_temp_path tmp;
    proxy_temp_path tmp;
    fastcgi_temp_path tmp;
    uwsgi_temp_path tmp;
    scgi_temp_path tmp;
    include mpreg.conf;
}`

// startProxies starts nginx and HAProxy in front of a new cluster.
func startProxies(t *testing.T, cfg mpreg.Config) (*cluster, []*proxy) {
	t.Helper()
	nginxPath, haproxyPath := findProgram(t, "nginx"), findProgram(t, "haproxy")
	c, dir := startCluster(t, cfg), t.TempDir()
	cert, key := c.ca.Issue("public")
	write(t, dir, "ca.pem", read(t, c.ca.File))
	write(t, dir, "public.pem", read(t, cert))
	write(t, dir, "public-key.pem", read(t, key))
	write(t, dir, "public-with-key.pem", read(t, cert)+read(t, key))
	local := []string{"/etc/mpreg", dir}
	for i, n := range c.nodes {
		local = append(local, fmt.Sprintf("10.0.0.%d:6747", i+1), n.address)
	}

	nginx := newProxy(t, "nginx", c.ca)
	write(t, dir, "mpreg.conf", deployFile(t, "nginx.conf", append(local, "listen 443", "listen "+nginx.address)))
	nginx.run(t, nginxPath, "-e", "stderr", "-p", dir, "-c", write(t, dir, "nginx.conf", nginxMain))

	haproxy := newProxy(t, "haproxy", c.ca)
	haproxy.stats = "127.0.0.1:" + testkit.FreePort(t)
	me, err := user.Current()
	testkit.Must(t, err)
	haproxy.run(t, haproxyPath, "-db", "-f", write(t, dir, "haproxy.cfg", deployFile(t, "haproxy.cfg", append(local,
		"bind :443", "bind "+haproxy.address, "/dev/log local0", "stderr local0 notice",
		"user haproxy", "uid "+me.Uid, "group haproxy", "gid "+me.Gid,
		"\nglobal\n", "\nglobal\n    stats socket "+haproxy.stats+"\n",
		"fall 3", "fall 6", // all nodes share this process, and a pause of it must not remove them
	))))

	proxies := []*proxy{nginx, haproxy}
	for _, p := range proxies {
		for _, n := range c.nodes {
			p.awaitNode(t, n)
		}
	}
	return c, proxies
}

func findProgram(t *testing.T, name string) string {
	t.Helper()
	return testkit.Program(t, "MPREG_TEST_PROXIES", name, "/usr/sbin/"+name) // which is only on root's PATH
}

// deployFile returns a file of deploy with the given replacements. Each must apply, so that a proxy
// never runs with the addresses of the example.
func deployFile(t *testing.T, name string, pairs []string) string {
	t.Helper()
	text := read(t, filepath.Join("..", "..", "deploy", name))
	for i := 0; i < len(pairs); i += 2 {
		if !strings.Contains(text, pairs[i]) {
			t.Fatalf("%s does not contain %q", name, pairs[i])
		}
	}
	return strings.NewReplacer(pairs...).Replace(text)
}

func read(t *testing.T, path string) string {
	t.Helper()
	data, err := os.ReadFile(path)
	testkit.Must(t, err)
	return string(data)
}

func write(t *testing.T, dir, name, text string) (path string) {
	t.Helper()
	path = filepath.Join(dir, name)
	testkit.Must(t, os.WriteFile(path, []byte(text), 0o600))
	return path
}

func newProxy(t *testing.T, name string, ca *testkit.CA) *proxy {
	t.Helper()
	transport := &http.Transport{TLSClientConfig: ca.Trusted(), MaxIdleConnsPerHost: 16, ForceAttemptHTTP2: true}
	return &proxy{
		name: name, address: "127.0.0.1:" + testkit.FreePort(t), tls: ca.Trusted(),
		http: &http.Client{Transport: transport, Timeout: testkit.Patience},
	}
}

// run starts the proxy's program, which ends with the test.
func (p *proxy) run(t *testing.T, program string, args ...string) {
	t.Helper()
	var log strings.Builder
	cmd := exec.CommandContext(t.Context(), program, args...)
	cmd.Stdout, cmd.Stderr = &log, &log
	cmd.Cancel = func() error { return cmd.Process.Signal(syscall.SIGTERM) } // SIGKILL would orphan nginx's workers
	testkit.Must(t, cmd.Start())
	t.Cleanup(func() {
		p.http.CloseIdleConnections()
		_ = cmd.Wait() // reports the signal
		if t.Failed() {
			t.Logf("%s logged:\n%.4000s", p.name, log.String())
		}
	})
}

// awaitNode waits until the proxy sends requests to n.
func (p *proxy) awaitNode(t *testing.T, n *node) {
	t.Helper()
	p.awaitCheck(t, n, "UP") // until its first check has passed, a single slow one removes a node
	pace := newPace()
	defer pace.Stop()
	testkit.Eventually(t, p.name+" routes to "+n.name, func() bool {
		<-pace.C
		id, _ := p.text(t.Context(), http.MethodGet, "/id", nil)
		return id == n.server.ID()
	})
}

// awaitCheck waits until HAProxy has checked n and gives it the status UP or DOWN. nginx checks with each request.
func (p *proxy) awaitCheck(t *testing.T, n *node, status string) {
	t.Helper()
	if p.stats == "" {
		return
	}
	pace := newPace()
	defer pace.Stop()
	testkit.Eventually(t, n.name+" is "+status+" in "+p.name, func() bool {
		<-pace.C
		fields := p.serverStats(t.Context(), n.name)
		return slices.Contains(fields, status) && (status == "DOWN" || slices.Contains(fields, "L7OK"))
	})
}

// serverStats returns the fields of HAProxy's statistics for a server, or nil if it does not respond yet.
func (p *proxy) serverStats(ctx context.Context, server string) []string {
	conn, err := new(net.Dialer).DialContext(ctx, "tcp", p.stats)
	if err != nil {
		return nil
	}
	defer conn.Close()
	_, _ = io.WriteString(conn, "show stat\n") // the read fails too
	for lines := bufio.NewScanner(conn); lines.Scan(); {
		if fields, ok := strings.CutPrefix(lines.Text(), "nodes,"+server+","); ok {
			return strings.Split(fields, ",")
		}
	}
	return nil
}

// send makes an HTTP request. headers are names and values in turn.
func (p *proxy) send(ctx context.Context, method, path string, body io.Reader, headers ...string) (*http.Response, error) {
	r, err := http.NewRequestWithContext(ctx, method, "https://"+p.address+path, body)
	if err != nil {
		return nil, err
	}
	r.Header.Set("Authorization", "Bearer "+token)
	for i := 0; i < len(headers); i += 2 {
		r.Header.Set(headers[i], headers[i+1])
	}
	return p.http.Do(r)
}

// text is like send but returns the body. Any status but 200 is an error.
func (p *proxy) text(ctx context.Context, method, path string, body io.Reader, headers ...string) (string, error) {
	response, err := p.send(ctx, method, path, body, headers...)
	if err != nil {
		return "", err
	}
	defer response.Body.Close()
	data, err := io.ReadAll(response.Body)
	if response.StatusCode != http.StatusOK {
		return "", fmt.Errorf("status %d: %s", response.StatusCode, data)
	}
	return strings.TrimSpace(string(data)), err
}

// connect returns a Go client that can reach only the proxy, as if the nodes were behind a firewall.
func (p *proxy) connect(t *testing.T, opts ...mpreg.ClientOption) *mpreg.Client {
	t.Helper()
	dial := func(ctx context.Context, network, address string) (net.Conn, error) {
		if address != p.address {
			return nil, errors.New("blocked by the firewall")
		}
		return new(net.Dialer).DialContext(ctx, network, address)
	}
	return nodetest.Connect(t, "wss://"+p.address,
		append(opts, mpreg.WithTLS(p.tls), mpreg.WithToken(token), mpreg.WithDialer(dial))...)
}
