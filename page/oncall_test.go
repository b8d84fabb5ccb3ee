package page_test

import (
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/access"
	"github.com/mpreg/mpreg/internal/diagnosis"
	"github.com/mpreg/mpreg/internal/testkit"
	"github.com/mpreg/mpreg/internal/testkit/nodetest"
	"github.com/mpreg/mpreg/page"
)

const resizeWorker = `import mpreg

@mpreg.function
def resize(width): return width

mpreg.serve()
`

// An onCall is a cluster with TLS and an access file, to which a test adds nodes with incidents.
type onCall struct {
	t       *testing.T
	dir     string
	program string // the command line
	ca      *testkit.CA
	access  string
	gateway *mpreg.Server
}

func startOnCall(t *testing.T) *onCall {
	t.Helper()
	c := &onCall{t: t, dir: t.TempDir(), ca: testkit.NewCA(t)}
	c.program = filepath.Join(c.dir, "mpreg")
	build := exec.CommandContext(t.Context(), "go", "build", "-race=false", "-buildvcs=false", "-ldflags=-s", "-o", c.program, "../cmd/mpreg")
	build.Stderr = t.Output()
	testkit.Must(t, build.Run())
	var callers strings.Builder
	for name, rights := range map[string]string{
		"nodes": `node = true`, "storefront": `call = ["search"]`, "on-call": `call = ["mpreg.*", "mpreg.requests"]`, "viewer": `call = ["mpreg.*"]`,
	} {
		fmt.Fprintf(&callers, "[[caller]]\nname = %q\ntoken = \"sha256:%x\"\n%s\n", name, sha256.Sum256([]byte(token(name))), rights)
	}
	c.access = c.write("access.toml", callers.String())
	c.gateway = c.node("gateway", page.Add)
	return c
}

func (c *onCall) write(name, text string) string {
	c.t.Helper()
	testkit.Must(c.t, os.WriteFile(filepath.Join(c.dir, name), []byte(text), 0o600))
	return filepath.Join(c.dir, name)
}

// node runs a node in this process, and waits until the gateway knows it.
func (c *onCall) node(name string, setup func(*mpreg.Server)) *mpreg.Server {
	c.t.Helper()
	config := mpreg.Config{Name: name, TLSCA: c.ca.File}
	config.TLSCert, config.TLSKey = c.ca.Issue(name)
	if c.gateway != nil {
		config.Peers = []string{c.gateway.URL()}
	}
	file, err := access.Open(c.access)
	testkit.Must(c.t, err)
	s := nodetest.NewServer(c.t, config, append(file.Options(testkit.Quiet), mpreg.WithToken(token("nodes")))...)
	setup(s)
	nodetest.Run(c.t, s)
	if c.gateway != nil {
		c.await(name, mpreg.MemberAlive, 1)
	}
	return s
}

// await waits until the gateway lists n members with a name in a state.
func (c *onCall) await(name string, state mpreg.MemberState, n int) {
	c.t.Helper()
	testkit.Eventually(c.t, fmt.Sprint(n, " of ", name, " are ", state), func() bool {
		return n == len(slices.DeleteFunc(c.gateway.Members(), func(m mpreg.Member) bool { return m.Name != name || m.State != state }))
	})
}

// killWorker adds a node, and kills its worker whenever it has started.
func (c *onCall) killWorker(python testkit.Interpreter) {
	c.t.Helper()
	script := c.write("resize.py", resizeWorker)
	s := c.node("media", func(s *mpreg.Server) {
		testkit.Must(c.t, s.Supervise(1, func() *exec.Cmd {
			cmd := exec.Command(python.Args[0], script)
			cmd.Env = append(os.Environ(), python.Env...)
			return cmd
		}))
	})
	for kills := 0; ; kills++ {
		var worker mpreg.WorkerStatus
		testkit.Eventually(c.t, "the worker runs", func() bool {
			worker = s.Status().Workers[0]
			return worker.State == "running" && worker.Crashes == kills
		})
		if kills == diagnosis.CrashLoopCrashes {
			return
		}
		process, err := os.FindProcess(worker.PID)
		testkit.Must(c.t, err)
		testkit.Must(c.t, process.Kill())
	}
}

// crashNode starts a node again after each of its crashes, and leaves it running.
func (c *onCall) crashNode() {
	c.t.Helper()
	cert, key := c.ca.Issue("billing")
	tokenFile := c.write("token", token("nodes"))
	for crashes := 0; ; crashes++ {
		node := exec.CommandContext(c.t.Context(), c.program, "serve", "--name=billing", "--port=0", "--peers", c.gateway.URL(),
			"--tls-cert", cert, "--tls-key", key, "--tls-ca", c.ca.File, "--token-file", tokenFile, "--access", c.access, "--log-level=error")
		node.Stderr = c.t.Output()
		testkit.Must(c.t, node.Start())
		c.t.Cleanup(func() { _ = node.Wait() }) // it has been killed
		c.await("billing", mpreg.MemberAlive, 1)
		if crashes == diagnosis.CrashLoopCrashes {
			return
		}
		testkit.Must(c.t, node.Process.Kill())
		c.await("billing", mpreg.MemberDead, crashes+1)
	}
}

// mixVersions adds two shards of a function, one of which lacks a parameter, and calls both until the test ends.
func (c *onCall) mixVersions() {
	c.t.Helper()
	c.node("search-1", func(s *mpreg.Server) { s.MustRegister("search", func(string, int) int { return 1 }, "shard=1") })
	c.node("search-2", func(s *mpreg.Server) { s.MustRegister("search", func(string) int { return 1 }, "shard=2") })
	client := nodetest.Connect(c.t, c.gateway.URL(), mpreg.WithTLS(c.ca.Trusted()), mpreg.WithToken(token("storefront")), mpreg.WithoutDiscovery())
	var caller sync.WaitGroup
	c.t.Cleanup(caller.Wait)
	caller.Go(func() {
		for ctx := c.t.Context(); ctx.Err() == nil; testkit.Delay(50 * time.Millisecond) {
			r := mpreg.NewRequest()
			r.Add("search", "pen", 10).AtEach("shard=*").Optional(0, 0)
			_, _ = client.Do(ctx, r)
		}
	})
}

// expireCertificate adds a node, and replaces its certificate with one that is about to expire. A node does not load
// one that has expired, so a stall of the machine takes another attempt.
func (c *onCall) expireCertificate() {
	c.t.Helper()
	s := c.node("edge", func(*mpreg.Server) {})
	var expiry time.Time
	testkit.Poll(c.t, "the certificate has expired", 100*time.Millisecond, testkit.Patience, func() bool {
		now := time.Now()
		if s.Status().Certificates["node"].Before(now) { // which also reloads the file
			return true
		}
		if now.After(expiry) {
			expiry = now.Add(3 * time.Second)
			c.ca.IssueUntil("edge", expiry)
		}
		return false
	})
}

// top returns the problems of mpreg top, each as its text and its message.
func (c *onCall) top(url, caller string) (problems []string) {
	c.t.Helper()
	top := exec.CommandContext(c.t.Context(), c.program, "top", "--url", url, "--ca", c.ca.File, "--token", token(caller),
		"--count=1", "--interval=500ms", "--output=json")
	top.Stderr = c.t.Output()
	out, err := top.Output()
	testkit.Must(c.t, err)
	var sample struct {
		Problems []struct{ Severity, Text, Message string }
	}
	testkit.Must(c.t, json.Unmarshal(out, &sample))
	for _, p := range sample.Problems {
		problems = append(problems, p.Severity+": "+p.Text+" "+p.Message)
	}
	return problems
}

// problems returns the current problems of the page in the form of [onCall.top].
func (b *browser) problems() []string {
	b.t.Helper()
	return strings.Split(b.eval(`[...document.querySelectorAll("#problems li:not(.ended)")].map((item) => {
		const text = (selector) => item.querySelector(selector)?.textContent ?? "";
		return text(".badge") + ": " + text("a") + ". " + text("p") + " " + text("code");
	}).join("\n")`), "\n")
}

// measurement matches the rates, shares and ages, which differ between two samples.
var measurement = regexp.MustCompile(`\d[\d.]*(%| calls/s| s\b| min\b)`)

func withoutMeasurements(problems []string) []string {
	for i, p := range problems {
		problems[i] = measurement.ReplaceAllString(p, "#")
	}
	return slices.Sorted(slices.Values(problems))
}

// TestOnCall has four incidents that the counters of calls do not explain. The UI names each without a click, and
// mpreg top does so in the same words.
func TestOnCall(t *testing.T) {
	b := openFastBrowser(t)
	python := testkit.Python(t)
	c := startOnCall(t)
	c.killWorker(python)
	c.crashNode()
	newcomer := c.node("newcomer", page.Add) // which has seen no crash
	c.mixVersions()
	c.expireCertificate()
	for _, view := range []struct{ caller, url string }{{"viewer", newcomer.URL()}, {"on-call", c.gateway.URL()}} {
		b.logIn("https"+strings.TrimPrefix(view.url, "wss")+"/", view.caller)
		b.await(currentProblems, "Node billing is in a crash loop; The certificate of edge has expired; "+
			"Worker "+filepath.Base(python.Args[0])+" resize.py is in a crash loop on media; search has a different signature at shard=2 on search-2")
		b.sees("#problems", "signal: killed")
		b.sees("#problems", "(string) int on search-2")
		diff := ""
		t.Cleanup(func() {
			if diff != "" {
				t.Logf("%s (-top +page):\n%s", view.caller, diff)
			}
		})
		testkit.Eventually(t, "mpreg top and the page agree", func() bool { // a stall adds problems for a moment
			diff = cmp.Diff(withoutMeasurements(c.top(view.url, view.caller)), withoutMeasurements(b.problems()))
			return diff == ""
		})
	}
	b.size(1280, 1400, "light")
	shoot(b, "page-oncall")
}
