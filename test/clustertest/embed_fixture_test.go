package clustertest_test

import (
	"sync"
	"testing"
	"time"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/internal/testkit"
	"github.com/mpreg/mpreg/mpregtest"
)

func newEmbeddedCluster(t *testing.T, n int, setup func(int, *mpreg.Server) error) *mpregtest.Cluster {
	quiet := func(int) []mpreg.ServerOption { return []mpreg.ServerOption{mpreg.WithLogger(testkit.Quiet)} }
	return mpregtest.NewCluster(t, n, mpregtest.Latency(time.Millisecond), mpregtest.Seeds(min(n, 3)),
		mpregtest.ServerOptions(quiet), mpregtest.Setup(setup))
}

// registerWhere registers the function "where", which returns the name of its node.
func registerWhere(opts ...mpreg.FuncOption) func(int, *mpreg.Server) error {
	return func(_ int, s *mpreg.Server) error {
		return s.Register("where", mpreg.Func(func(...any) string { return s.Name() }, opts...))
	}
}

const placedKeys = 100

// placeKeys returns the node that runs "where" for each key.
func placeKeys(t *testing.T, client *mpreg.Client) (nodes [placedKeys]string) {
	var running sync.WaitGroup
	for key := range placedKeys {
		running.Go(func() {
			var err error
			if nodes[key], err = mpreg.Call[string](t.Context(), client.With(mpreg.Key(key)), "where"); err != nil {
				t.Errorf("key %d: %v", key, err)
			}
		})
	}
	running.Wait()
	return nodes
}
