package conformance_test

import (
	"flag"
	"os"
	"slices"
	"strings"
	"sync"
	"testing"

	"go.uber.org/goleak"

	"github.com/mpreg/mpreg/internal/testkit"
)

var fullMatrix = flag.Bool("conformance.full", false, "run each caller and executor in both profiles")

func TestMain(m *testing.M) {
	registerErrors()
	var err error
	if cliDir, err = os.MkdirTemp("", "conformance"); err != nil {
		panic(err)
	}
	testkit.Main(m, goleak.Cleanup(func(status int) {
		_ = os.RemoveAll(cliDir)
		os.Exit(status)
	}))
}

// The dimensions of the matrix. Their names are unique across dimensions.
var (
	callers = []caller{
		{"go-json", connectGoJSON, nil, []string{worker, pythonWorker, javascriptWorker}},
		{"go-cbor", connectGoCBOR, nil, []string{worker, pythonWorker, javascriptWorker}},
		{"in-process", connectInProcess, nil, []string{worker}},
		{"client-for", connectClientFor, nil, nil},
		{stubsCaller, connectStubs, nil, nil},
		{"websocket", connectWebsocket, nil, []string{worker}},
		{"http", connectHTTP, nil, []string{worker}},
		{"cli", connectCLI, nil, []string{worker}},
		{"python", connectSDK, python, []string{pythonWorker}},
		{"python-blocking", connectSDK, python, []string{pythonWorker}},
		{"javascript", connectSDK, javascript, []string{javascriptWorker}},
	}
	executors = []string{local, remote, worker, pythonWorker, javascriptWorker}
	profiles  = []string{bare, secured}

	workerLanguages = map[string]language{pythonWorker: python, javascriptWorker: javascript}
)

const (
	local  = "local"  // the functions run on the node that the caller contacts
	remote = "remote" // they run on another node
	worker = "worker" // they run in a worker of the contacted node, which uses no SDK

	pythonWorker     = "python-worker"
	javascriptWorker = "javascript-worker"

	bare    = "bare"    // no options, so that the node takes its fast paths
	secured = "secured" // TLS, an access file and Prometheus metrics
)

// A path is one way from a caller to a function.
type path struct {
	caller   caller
	executor string
	profile  string

	// byDefault is true in one profile of each caller and executor. The profiles alternate, so that
	// every caller and every executor runs in both.
	byDefault bool

	callerScript, workerScript *script // of SDKs, once the path's test has started
}

func paths() []path {
	var all []path
	for i, c := range callers {
		for j, e := range append([]string{local, remote}, c.workers...) {
			for k, p := range profiles {
				all = append(all, path{caller: c, executor: e, profile: p, byDefault: (i+j)%len(profiles) == k})
			}
		}
	}
	return all
}

func (p path) String() string { return p.caller.name + "," + p.executor + "," + p.profile }

// runs reports whether s applies to p.
func (p path) runs(s scenario) bool {
	return !slices.ContainsFunc([]string{p.caller.name, p.executor, p.profile}, func(name string) bool {
		return exclusionOf(s, name) >= 0
	})
}

// concurrentPaths is higher than the limit of t.Parallel on a small machine, because scenarios
// spend much of their time waiting for timers.
const concurrentPaths = 8

// shortPaths are the paths that run with -short. They have every caller and executor that needs only Go.
var shortPaths = []string{
	"go-json,remote,bare",
	"go-cbor,worker,secured",
	"in-process,local,bare",
	"client-for,remote,secured",
	"websocket,local,secured",
	"http,remote,secured",
	"cli,local,bare",
}

func TestConformance(t *testing.T) {
	var running sync.WaitGroup
	slots := make(chan struct{}, concurrentPaths)
	for _, p := range paths() {
		slots <- struct{}{}
		running.Go(func() {
			defer func() { <-slots }()
			t.Run(p.String(), func(t *testing.T) { testPath(t, p) })
		})
	}
	running.Wait()
}

// pathsAreNamed reports whether -run selects paths. Skipping one of those would pass for a success.
func pathsAreNamed() bool {
	levels := strings.Split(flag.Lookup("test.run").Value.String(), "/")
	return len(levels) > 1 && levels[1] != ""
}

// testPath runs the scenarios in sequence, on one cluster and one connection.
func testPath(t *testing.T, p path) {
	switch {
	case *fullMatrix, pathsAreNamed():
	case testing.Short() && !slices.Contains(shortPaths, p.String()):
		t.Skip("-short runs only shortPaths")
	case !testing.Short() && !p.byDefault:
		t.Skip("-conformance.full runs this path")
	}
	if p.caller.name == stubsCaller && grpcStubs == nil {
		t.Skip("TestStubsConform in test/integrations runs this path")
	}
	if l := p.caller.language; l != nil {
		p.callerScript = startScript(t, l(t, p.profile), "caller", p.caller.name)
	}
	if l := workerLanguages[p.executor]; l != nil {
		p.workerScript = startScript(t, l(t, p.profile), "worker")
	}
	shared := startCluster(t, p, settings{})
	send := p.caller.connect(t, shared.endpoint(callerToken))
	for _, s := range scenarios {
		if p.runs(s) {
			t.Run(s.name, func(t *testing.T) { runCell(t, s, shared, send) })
		}
	}
}
