package exacttest

import (
	"log/slog"
	"testing"
	"testing/synctest"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/internal/testkit"
	"github.com/mpreg/mpreg/mpregtest"
)

func TestMain(m *testing.M) {
	registerErrors()
	testkit.Main(m)
}

// TestExactCallsEqualDirectCalls takes about a second, but runs with -short too, because no other test covers as much of -exact.
func TestExactCallsEqualDirectCalls(t *testing.T) {
	const calls = 45
	for name, provides := range map[string][]bool{"one process": {true}, "replicas": {true, true}, "split": {false, true}} {
		synctest.Test(t, func(t *testing.T) {
			cluster := newCluster(t, provides)
			for seed := range uint64(calls) {
				client := cluster.Node(0).Server().Client()
				if name == "replicas" {
					client = client.With(mpreg.OnNode(cluster.Node(int(seed % 2)).Server().Name()))
				}
				for _, difference := range differences(t.Context(), client, seed) {
					t.Errorf("%s, %s", name, difference)
				}
			}
		})
	}
}

// newCluster starts a cluster whose nodes provide all services or none.
func newCluster(t *testing.T, provides []bool) *mpregtest.Cluster {
	quiet := func(int) []mpreg.ServerOption {
		return []mpreg.ServerOption{mpreg.WithLogger(slog.New(slog.DiscardHandler))}
	}
	return mpregtest.NewCluster(t, len(provides), mpregtest.ServerOptions(quiet), mpregtest.Setup(func(i int, s *mpreg.Server) error {
		if !provides[i] {
			return nil
		}
		return registerServices(s)
	}))
}
