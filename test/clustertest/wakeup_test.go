package clustertest_test

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/internal/testkit"
	"github.com/mpreg/mpreg/mpregtest"
)

// TestWaitingCallsAreWoken: a call with WaitForRoute runs as soon as a call that begins now would,
// also if no new function tells that its node is there.
func TestWaitingCallsAreWoken(t *testing.T) {
	for _, row := range []struct {
		name     string
		function string
		option   mpreg.CallOption
		before   func(t *testing.T, c *mpregtest.Cluster)
		happen   func(t *testing.T, c *mpregtest.Cluster)
	}{
		{
			"a function that every node has, and a resource comes", "echo", mpreg.At("gpu"),
			func(*testing.T, *mpregtest.Cluster) {},
			func(t *testing.T, c *mpregtest.Cluster) { testkit.Must(t, c.Node(1).Server().SetResources("gpu")) },
		},
		{
			"a function that every node has, and the node comes", "echo", mpreg.OnNode("node-1"),
			forgetNode1, func(_ *testing.T, c *mpregtest.Cluster) { c.Node(1).Restart() },
		},
		{
			"a function of a node that comes", "f", mpreg.OnNode("node-1"),
			forgetNode1, func(_ *testing.T, c *mpregtest.Cluster) { c.Node(1).Restart() },
		},
		{
			"a function that its node has again before others hear that it was gone", "f", mpreg.At(),
			func(_ *testing.T, c *mpregtest.Cluster) { c.Node(1).Server().Unregister("f") },
			func(t *testing.T, c *mpregtest.Cluster) { testkit.Must(t, c.Node(1).Server().Register("f", echo)) },
		},
	} {
		t.Run(row.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := mpregtest.NewCluster(t, 2, mpregtest.Setup(func(i int, s *mpreg.Server) error {
					if i == 0 {
						return nil
					}
					return s.Register("f", echo)
				}))
				row.before(t, c)
				client := c.Node(0).Server().Client().With(mpreg.WaitForRoute(), mpreg.Timeout(time.Hour), row.option)
				call := testkit.Later(func() (int, error) { return mpreg.Call[int](t.Context(), client, row.function, 7) })
				synctest.Wait() // until the call waits
				row.happen(t, c)
				testkit.Pass(5 * time.Second)
				select {
				case got := <-call:
					if got.Err != nil || got.Value != 7 {
						t.Errorf("got %+v, want 7", got)
					}
				default:
					t.Error("the call still waits")
				}
			})
		})
	}
}

func echo(n int) int { return n }

// forgetNode1 kills node 1, and waits until the others have forgotten it.
func forgetNode1(_ *testing.T, c *mpregtest.Cluster) {
	c.Node(1).Kill()
	testkit.Pass(15 * time.Minute)
}

// TestReplaceLeavesNoGap: while a node replaces a function, each call gets the old one or the new one.
func TestReplaceLeavesNoGap(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := mpregtest.NewCluster(t, 2)
		version := func(n int) func() int { return func() int { return n } }
		testkit.Must(t, c.Node(1).Server().Replace("f", version(0), "a"))
		c.WaitConverged()
		client, last := c.Node(0).Server().Client(), 0
		replaced := testkit.Later(func() (int, error) {
			for n := range 200 {
				if err := c.Node(1).Server().Replace("f", version(n), "a"); err != nil {
					return n, err
				}
				testkit.Pass(time.Millisecond / 4)
			}
			return 199, nil
		})
		for last < 199 {
			got, err := mpreg.Call[int](t.Context(), client, "f")
			if err != nil || got < last {
				t.Fatalf("version %d after version %d: %v", got, last, err)
			}
			last = got
			testkit.Pass(time.Millisecond / 3)
		}
		if got := <-replaced; got.Err != nil {
			t.Error(got.Err)
		}
	})
}
