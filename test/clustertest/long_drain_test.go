package clustertest_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/internal/testkit"
	"github.com/mpreg/mpreg/mpregtest"
)

// TestDrainOutlastsAllPeers restarts every other node while one is still finishing a request, which then needs the last of them.
func TestDrainOutlastsAllPeers(t *testing.T) {
	for _, nodes := range []int{3, 18} {
		inBubble(t, fmt.Sprint(nodes, " nodes"), func(t *testing.T) {
			slow, gate := nodes-1, make(chan struct{})
			c := mpregtest.NewCluster(t, nodes, mpregtest.Seeds(2), mpregtest.Latency(10*time.Millisecond),
				mpregtest.Config(func(_ int, cfg *mpreg.Config) { cfg.DrainTimeout = time.Hour }),
				mpregtest.Setup(func(i int, s *mpreg.Server) error {
					if i == slow {
						return s.Register("train", func() int { <-gate; return 1 })
					}
					return s.Register("save", func(int) {}, s.Name())
				}))
			r := mpreg.NewRequest()
			r.Add("save", r.Add("train")).At(c.Node(slow - 1).Name())
			done := testkit.Later(func() (*mpreg.Response, error) { return c.Node(slow).Server().Client().Do(t.Context(), r) })
			testkit.Pass(time.Second)
			stopped := testkit.Later(func() (any, error) { return nil, c.Node(slow).Stop() })
			for _, node := range c.Nodes()[:slow] {
				untilReady(t, restart(t, node))
			}
			close(gate)
			testkit.Must(t, (<-done).Err)
			testkit.Must(t, (<-stopped).Err)
		})
	}
}
