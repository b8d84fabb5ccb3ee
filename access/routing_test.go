package access_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/internal/testkit"
)

// startReplicas starts a node for each list of locs, which registers "pay" there unless the list is empty. The function
// takes a second and returns its node's index. Both clients use node 0, and the first may not call at "us".
func startReplicas(t *testing.T, locs []string, opts ...mpreg.FuncOption) (c *guardedCluster, european, global *mpreg.Client) {
	t.Helper()
	c = newGuardedCluster(t, len(locs),
		entry("european", "e", "call = ['*']\nat = ['eu', 'backup', 'shard=*']")+entry("global", "g", "call = ['*']"))
	for i, list := range locs {
		if list == "" {
			continue
		}
		c.Node(i).Server().MustRegister("pay", mpreg.Func(func(ctx context.Context) int {
			select {
			case <-time.After(time.Second):
			case <-ctx.Done():
			}
			return i
		}, opts...), strings.Fields(list)...)
	}
	c.WaitConverged()
	return c, c.Node(0).Client(mpreg.WithToken("e")), c.Node(0).Client(mpreg.WithToken("g"))
}

// wantOutcomes makes concurrent calls, and compares the set of their results and error codes with want, which is sorted.
func wantOutcomes(t *testing.T, what string, client *mpreg.Client, want ...string) {
	t.Helper()
	got := make([]string, 60)
	var calls sync.WaitGroup
	for i := range got {
		calls.Go(func() {
			result, err := client.Call(t.Context(), "pay")
			got[i] = result.String()
			if e, ok := errors.AsType[*mpreg.Error](err); ok {
				got[i] = e.Code.String()
			}
		})
		testkit.Pass(time.Millisecond)
	}
	calls.Wait()
	slices.Sort(got)
	if got = slices.Compact(got); !slices.Equal(got, want) {
		t.Errorf("%s: got the outcomes %q, want %q", what, got, want)
	}
}

func TestRoutingUsesPermittedReplicas(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, european, global := startReplicas(t, []string{"us", "eu", "us", "eu", "eu backup"}, mpreg.Idempotent())
		wantOutcomes(t, "plain calls", european, "1", "3")
		wantOutcomes(t, "another caller", global, "0", "1", "2", "3")
		wantOutcomes(t, "a forbidden preference", european.With(mpreg.Prefer("us")), "1", "3")
		wantOutcomes(t, "a permitted preference", european.With(mpreg.Prefer("eu")), "1", "3")
		wantOutcomes(t, "hedged calls", european.With(mpreg.Hedge(time.Millisecond)), "1", "3")
		wantOutcomes(t, "a forbidden loc", european.With(mpreg.At("us")), "permission_denied")
		wantOutcomes(t, "a forbidden node", european.With(mpreg.OnNode(c.Node(0).Name())), "permission_denied")

		testkit.Must(t, c.Node(3).Server().SetResources("gpu"))
		c.WaitConverged()
		wantOutcomes(t, "a forbidden resource", european, "1")
		r := mpreg.NewRequest()
		r.Add("pay")
		placements, err := european.Explain(t.Context(), r)
		if want := c.Node(1).Name(); err != nil || placements[0].Node != want {
			t.Errorf("Explain: got %+v, %v; want the node %s", placements, err, want)
		}

		testkit.Must(t, c.Node(1).Stop())
		c.WaitConverged()
		wantOutcomes(t, "only a standby is permitted", european, "permission_denied")
	})
}

func TestFullReplicaCausesNoDenial(t *testing.T) {
	for _, locs := range [][]string{{"", "eu", "us", "eu backup"}, {"us", "eu"}} {
		synctest.Test(t, func(t *testing.T) {
			_, european, _ := startReplicas(t, locs, mpreg.MaxConcurrent(2))
			wantOutcomes(t, "plain calls", european, "1", "resource_exhausted")
		})
	}
}

func TestRetryUsesPermittedReplica(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, european, _ := startReplicas(t, []string{"us", "eu", "us", "eu"}, mpreg.Idempotent())
		time.AfterFunc(500*time.Millisecond, c.Node(1).Kill)
		wantOutcomes(t, "calls during a crash", european, "3")
	})
}

func TestPermissionsMoveNoKey(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		_, european, global := startReplicas(t, []string{"", "eu", "us"})
		for i := range 20 {
			key := mpreg.Key(fmt.Sprint(i))
			owner, err := mpreg.Call[int](t.Context(), global.With(key), "pay")
			testkit.Must(t, err)
			_, err = european.With(key).Call(t.Context(), "pay")
			if owner == 2 {
				testkit.WantError(t, "call with a key in us", err, mpreg.PermissionDenied, mpreg.ExecutedNo)
			} else {
				testkit.Must(t, err)
			}
		}
	})
}

func TestPermissionsSkipNoShard(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, european, _ := startReplicas(t, []string{"us shard=1", "eu shard=1", "us shard=2", "eu shard=2"})
		r := mpreg.NewRequest()
		all := r.Add("pay").AtEach("shard=*").RequireShards(1)
		response, err := european.Do(t.Context(), r)
		testkit.Must(t, err)
		if got, err := mpreg.Get[[]int](response, all); !slices.Equal(got, []int{1, 3}) {
			t.Errorf("fan-out: got %v, %v; want the nodes 1 and 3", got, err)
		}
		c.Node(3).Server().Unregister("pay")
		c.WaitConverged()
		_, err = european.Do(t.Context(), r)
		testkit.WantError(t, "fan-out with a forbidden shard", err, mpreg.PermissionDenied, nil)
	})
}

// TestOverflowToStandbyIsLikeOtherCallers has a standby that any caller reaches only once both replicas are full.
func TestOverflowToStandbyIsLikeOtherCallers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, european, global := startReplicas(t, []string{"", "eu", "us", ""}, mpreg.MaxConcurrent(2))
		c.Node(3).Server().MustRegister("pay", func() int { return 3 }, "eu", "backup")
		c.WaitConverged()
		for i := 0; ; i++ {
			keyed := european.With(mpreg.Key(fmt.Sprint(i)))
			if _, err := keyed.Call(t.Context(), "pay"); err == nil {
				wantOutcomes(t, "calls with a key while us is idle", keyed, "1", "resource_exhausted")
				break
			}
		}
		var others sync.WaitGroup
		others.Go(func() { wantOutcomes(t, "another caller", global, "1", "2", "3") })
		testkit.Pass(100 * time.Millisecond)
		wantOutcomes(t, "calls while both replicas are full", european, "3")
		others.Wait()
	})
}

func TestRoutingAmongPermittedStandbys(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, european, _ := startReplicas(t, []string{"eu backup", "eu", "us backup", "eu backup"}, mpreg.Idempotent())
		testkit.Must(t, c.Node(0).Server().SetResources("gpu"))
		time.AfterFunc(500*time.Millisecond, c.Node(1).Kill)
		wantOutcomes(t, "calls whose only replica crashes", european, "3")
	})
}

func TestWaitingCallOutlastsPermittedReplica(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, european, _ := startReplicas(t, []string{"us", "eu"})
		waiting := european.With(mpreg.WaitForRoute(), mpreg.Timeout(time.Minute))
		testkit.Must(t, c.Node(1).Stop())
		c.WaitConverged()
		wantOutcomes(t, "without waiting", european, "permission_denied")
		wantOutcomes(t, "waiting for a forbidden loc", waiting.With(mpreg.At("us")), "permission_denied")

		call := testkit.Later(func() (string, error) { return mpreg.Call[string](t.Context(), waiting, "pay") })
		testkit.Pass(10 * time.Second)
		c.Node(1).Restart()
		c.Node(1).Server().MustRegister("pay", func() string { return "restarted" }, "eu")
		if got := <-call; got.Value != "restarted" {
			t.Errorf("call during the restart: got %+v, want the result of the restarted replica", got)
		}

		testkit.Must(t, c.Node(1).Stop())
		testkit.Pass(11 * time.Minute)
		wantOutcomes(t, "waiting long after the replica has gone", waiting, "permission_denied")
	})
}
