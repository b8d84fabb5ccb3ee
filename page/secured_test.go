package page_test

import (
	"bufio"
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/access"
	"github.com/mpreg/mpreg/internal/health"
	"github.com/mpreg/mpreg/internal/testkit"
	"github.com/mpreg/mpreg/page"
)

// nodeVariable makes the test binary run a node. Its value is a nodeSpec in JSON.
const nodeVariable = "PAGE_TEST_NODE"

const (
	shardCount = 64
	deadShard  = 17 // the only shard of node-d
	slowShard  = 41
	priceError = "open /srv/prices/current.db: no such file or directory"
)

type nodeSpec struct {
	Config mpreg.Config
	Access string
	Shards []int
}

// securedCluster is four node processes with TLS and an access file.
type securedCluster struct {
	url   string // of node-a
	ca    *testkit.CA
	nodes map[string]*os.Process
}

func startSecuredCluster(t *testing.T) *securedCluster {
	t.Helper()
	dir := t.TempDir()
	write := func(name, text string) string {
		testkit.Must(t, os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600))
		return filepath.Join(dir, name)
	}
	var callers strings.Builder
	for name, rights := range map[string]string{
		"nodes":      `node = true`,
		"storefront": `call = ["search", "prices.*", "reports.*", "cart.*", "mpreg.peers"]`,
		"on-call":    `call = ["mpreg.*", "mpreg.requests"]`,
		"viewer":     `call = ["mpreg.*"]`,
	} {
		fmt.Fprintf(&callers, "[[caller]]\nname = %q\ntoken = \"sha256:%x\"\n%s\n", name, sha256.Sum256([]byte(token(name))), rights)
	}
	c := &securedCluster{ca: testkit.NewCA(t), nodes: map[string]*os.Process{}}
	cert, key := c.ca.Issue("node")
	spec := nodeSpec{Access: write("access.toml", callers.String()), Config: mpreg.Config{
		ClusterID: "shop", TLSCert: cert, TLSKey: key, TLSCA: c.ca.File, TokenFile: write("token", token("nodes")),
	}}
	shards := [4][]int{3: {deadShard}}
	for shard := range shardCount {
		if shard != deadShard {
			shards[shard%3] = append(shards[shard%3], shard)
		}
	}
	for i, name := range []string{"node-a", "node-b", "node-c", "node-d"} {
		spec.Config.Name, spec.Shards = name, shards[i]
		url := c.start(t, spec)
		if i == 0 {
			c.url, spec.Config.Peers = url, []string{url}
		}
	}
	return c
}

func token(caller string) string { return caller + "-token-for-this-test" }

// start runs a node until the test ends, and returns its URL.
func (c *securedCluster) start(t *testing.T, spec nodeSpec) string {
	t.Helper()
	text, err := json.Marshal(spec)
	testkit.Must(t, err)
	program, err := os.Executable()
	testkit.Must(t, err)
	cmd := exec.CommandContext(t.Context(), program)
	cmd.Env, cmd.Stderr = append(os.Environ(), nodeVariable+"="+string(text)), os.Stderr
	_, err = cmd.StdinPipe()
	testkit.Must(t, err)
	out, err := cmd.StdoutPipe()
	testkit.Must(t, err)
	testkit.Must(t, cmd.Start())
	t.Cleanup(func() { _ = cmd.Wait() }) // it has been killed
	c.nodes[spec.Config.Name] = cmd.Process
	url, err := bufio.NewReader(out).ReadString('\n')
	testkit.Must(t, err)
	return strings.TrimSpace(url)
}

// runNode is the main function of a node process. It returns when the test process closes its input.
func runNode(text string) error {
	var spec nodeSpec
	if err := json.Unmarshal([]byte(text), &spec); err != nil {
		return err
	}
	file, err := access.Open(spec.Access)
	if err != nil {
		return err
	}
	s, err := mpreg.NewServer(spec.Config, append(file.Options(testkit.Quiet), mpreg.WithLogger(testkit.Quiet))...)
	if err != nil {
		return err
	}
	page.Add(s)
	if err := registerFaulty(s, spec); err != nil {
		return err
	}
	ended := make(chan error, 2)
	go func() { ended <- s.Serve(context.Background()) }()
	go func() {
		_, err := io.Copy(io.Discard, os.Stdin)
		ended <- err
	}()
	if err := s.Ready(context.Background()); err != nil {
		return err
	}
	_, _ = fmt.Fprintln(os.Stdout, s.URL())
	return <-ended
}

// registerFaulty registers functions with three faults: a slow shard, errors on node-b and calls that hang on node-c.
func registerFaulty(s *mpreg.Server, spec nodeSpec) error {
	work := func(usual time.Duration) { testkit.Delay(usual/2 + rand.N(usual)) }
	var errs []error
	for _, shard := range spec.Shards {
		var slowdown onset
		search := mpreg.Func(func(query string) int {
			if shard == slowShard && slowdown.begun() {
				work(600 * time.Millisecond)
			}
			work(4 * time.Millisecond)
			return len(query)
		}, mpreg.Doc("Counts the matches in one shard."))
		errs = append(errs, s.Register("search", search, fmt.Sprint("shard=", shard)))
	}
	if spec.Config.Name == "node-d" {
		return errors.Join(errs...)
	}
	errs = append(errs, s.Register("cart.get", func() { work(2 * time.Millisecond) }),
		s.Register("prices.quote", mpreg.Func(func(string) (float64, error) {
			if work(time.Millisecond); spec.Config.Name == "node-b" {
				return 0, errors.New(priceError)
			}
			return 2.5, nil
		}, mpreg.Doc("Returns the price of an article."))))
	if spec.Config.Name == "node-c" {
		var hang onset
		errs = append(errs, s.Register("reports.export", func(ctx context.Context) {
			if hang.begun() {
				<-ctx.Done()
			}
		}))
	}
	return errors.Join(errs...)
}

// An onset delays a function's incident until the node has sampled enough healthy calls to compare with.
type onset struct {
	calls atomic.Int64
	due   atomic.Bool
}

// begun must be called once for each call.
func (o *onset) begun() bool {
	if o.calls.Add(1) == 2*health.MinBaseline {
		time.AfterFunc(6*time.Second, func() { o.due.Store(true) })
	}
	return o.due.Load()
}
