package clustertest_test

import (
	"bytes"
	"context"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/internal/atomicfile"
	"github.com/mpreg/mpreg/internal/testkit"
	"github.com/mpreg/mpreg/mpregtest"
)

// configureEach is an option that sets up each node, again at each restart. It calls f twice.
func configureEach(f func(i int, cfg *mpreg.Config) []mpreg.ServerOption) []mpregtest.Option {
	return []mpregtest.Option{
		mpregtest.Config(func(i int, cfg *mpreg.Config) { f(i, cfg) }),
		mpregtest.ServerOptions(func(i int) []mpreg.ServerOption { return f(i, new(mpreg.Config)) }),
	}
}

// newUnjoinedCluster starts nodes that provide "work" at their names, without waiting for them to find each other.
func newUnjoinedCluster(t *testing.T, n int, f func(i int, cfg *mpreg.Config) []mpreg.ServerOption) *mpregtest.Cluster {
	t.Helper()
	work := func(ctx context.Context, d time.Duration) error {
		select {
		case <-time.After(d):
			return nil
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	return mpregtest.NewCluster(t, n, append(configureEach(f), mpregtest.NoWait(), mpregtest.Latency(time.Millisecond),
		mpregtest.Setup(func(_ int, s *mpreg.Server) error { return s.Register("work", work, s.Name()) }))...)
}

// callWork runs "work" on one node from another.
func callWork(t *testing.T, from, to *mpregtest.Node, d time.Duration) error {
	_, err := from.Server().Client().With(mpreg.OnNode(to.Server().ID()), mpreg.Timeout(d+time.Minute)).Call(t.Context(), "work", d)
	return err
}

// wantCluster checks that the nodes with the given indexes have exactly each other as live members, and that each can call
// the first.
func wantCluster(t *testing.T, c *mpregtest.Cluster, nodes ...int) {
	t.Helper()
	for _, i := range nodes {
		if got := c.Node(i).Server().Status().Members; got.Alive != len(nodes) {
			t.Errorf("node %d has the members %+v, want %d alive", i, got, len(nodes))
		}
		if err := callWork(t, c.Node(i), c.Node(nodes[0]), 0); err != nil {
			t.Errorf("node %d: %v", i, err)
		}
	}
}

// wantOutside checks that a node and node 0 cannot call each other.
func wantOutside(t *testing.T, c *mpregtest.Cluster, i int) {
	t.Helper()
	if callWork(t, c.Node(i), c.Node(0), 0) == nil || callWork(t, c.Node(0), c.Node(i), 0) == nil {
		t.Errorf("node %d is in the cluster", i)
	}
}

// keepCallingNeighbors has each node call the next and the previous one until stop is called. No call may fail.
func keepCallingNeighbors(t *testing.T, nodes []*mpregtest.Node, d time.Duration) (stop func()) {
	var callers sync.WaitGroup
	var stopped atomic.Bool
	for i, from := range nodes {
		for _, step := range []int{1, len(nodes) - 1} {
			to := nodes[(i+step)%len(nodes)]
			callers.Go(func() {
				for !stopped.Load() {
					if err := callWork(t, from, to, d); err != nil {
						t.Errorf("a call of %v from %s to %s: %v", d, from.Name(), to.Name(), err)
						return
					}
				}
			})
		}
	}
	return func() {
		stopped.Store(true)
		callers.Wait()
	}
}

// A directory holds files that nodes reload.
type directory struct {
	t    *testing.T
	path string
}

func newDirectory(t *testing.T) directory { return directory{t, t.TempDir()} }

// write replaces a file, and returns its path.
func (d directory) write(name string, lines ...string) string {
	d.t.Helper()
	path := filepath.Join(d.path, name)
	testkit.Must(d.t, os.WriteFile(path+".new", []byte(strings.Join(lines, "\n")+"\n"), 0o600))
	testkit.Must(d.t, atomicfile.Rename(path+".new", path))
	return path
}

// warnings collects the warnings of a node.
type warnings struct {
	mu   sync.Mutex
	text bytes.Buffer
}

func (w *warnings) Write(p []byte) (int, error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.text.Write(p)
}

func (w *warnings) option() mpreg.ServerOption {
	return mpreg.WithLogger(slog.New(slog.NewTextHandler(w, &slog.HandlerOptions{Level: slog.LevelWarn})))
}

func (w *warnings) contain(text string) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return strings.Contains(w.text.String(), text)
}
