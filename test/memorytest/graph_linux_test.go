package memorytest_test

import (
	"bytes"
	"context"
	"io"
	"net/http"
	"os"
	"regexp"
	"runtime/debug"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/internal/memlimit"
	"github.com/mpreg/mpreg/internal/testkit"
)

// TestWideGraphInRealProcesses loads 200 parts of 8 MiB on a new node with the limits of deploy/kubernetes.yaml. The first
// loads take so long that many start before the node knows their size.
func TestWideGraphInRealProcesses(t *testing.T) {
	testkit.Large(t)
	manifest, err := os.ReadFile(testkit.Root("deploy", "kubernetes.yaml"))
	testkit.Must(t, err)
	for _, setting := range regexp.MustCompile(`name: (MPREG_(?:MAX|LEASE)_\w+), value: "?(\w+)`).FindAllStringSubmatch(string(manifest), -1) {
		t.Setenv(setting[1], setting[2])
	}
	for _, way := range []string{"websocket", "HTTP", "process"} {
		for _, entry := range []string{"provider", "gateway"} {
			t.Run(way+" to "+entry, func(t *testing.T) {
				nodes := []*process{startCommand(t, "provider", "graph", limitedCommand(t, 1024))}
				url := nodes[0].line()
				if entry == "gateway" {
					nodes = append(nodes, startCommand(t, "gateway", "graph", limitedCommand(t, 1024, url)))
					url = nodes[1].line()
				}
				sendWideGraph(t, way, url, entry)
				for _, n := range slices.Backward(nodes) {
					testkit.Must(t, n.Process.Signal(syscall.SIGTERM))
					kB, err := strconv.Atoi(n.line())
					t.Logf("%s: %d MiB", n.name, kB>>10)
					if err != nil || kB > 1<<20 {
						t.Errorf("the %s used %d MiB (%v), want at most 1 GiB", n.name, kB>>10, err)
					}
				}
			})
		}
	}
}

const wideGraph = 200

func sendWideGraph(t *testing.T, way, url, entry string) {
	t.Helper()
	client := mpreg.NewClient(url, mpreg.WithoutDiscovery(), mpreg.Timeout(5*time.Minute))
	defer client.Close()
	_, err := client.With(mpreg.WaitForRoute()).Call(t.Context(), "measure", "")
	testkit.Must(t, err)
	switch way {
	case "websocket":
		_, err = client.Do(t.Context(), pairs(wideGraph))
	case "process":
		_, err = client.With(mpreg.OnNode(entry)).Call(t.Context(), "pairs")
	default:
		body, err := pairs(wideGraph).MarshalJSON()
		testkit.Must(t, err)
		request, err := http.NewRequestWithContext(t.Context(), http.MethodPost, "http"+strings.TrimPrefix(url, "ws")+"/run?timeout=5m", bytes.NewReader(body))
		testkit.Must(t, err)
		response, err := http.DefaultClient.Do(request)
		testkit.Must(t, err)
		defer response.Body.Close()
		if text, _ := io.ReadAll(response.Body); response.StatusCode != http.StatusOK {
			t.Errorf("got %s: %s, want status 200", response.Status, text)
		}
	}
	testkit.Must(t, err)
}

// serveGraphs runs a node until SIGTERM. It is the gateway if it has a peer.
func serveGraphs(peers []string) error {
	debug.SetMemoryLimit(memlimit.Find(os.DirFS("/"), 0).SoftLimit()) // as mpreg serve does
	cfg, err := mpreg.ConfigFromEnv()
	if err != nil {
		return err
	}
	cfg.Name, cfg.Port, cfg.Peers = []string{"provider", "gateway"}[len(peers)], 0, peers
	s, err := mpreg.NewServer(cfg, mpreg.WithLogger(testkit.Quiet))
	if err != nil {
		return err
	}
	s.MustRegister("pairs", func() error {
		_, err := s.Client().With(mpreg.Timeout(5*time.Minute)).Do(context.Background(), pairs(wideGraph))
		return err
	})
	if len(peers) == 0 {
		s.MustRegister("measure", func(part string) int { return len(part) })
		s.MustRegister("load", func(i int) string {
			part := strings.Repeat("x", 8<<20)
			if i < 32 {
				testkit.Delay(300 * time.Millisecond)
			}
			return part
		})
	}
	return serveUntilSignal(s)
}
