package access_test

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/internal/testkit"
)

// waiting returns a client whose calls wait a minute for a provider.
func waiting(client *mpreg.Client) *mpreg.Client {
	return client.With(mpreg.WaitForRoute(), mpreg.Timeout(time.Minute))
}

// TestWaitingCallForForbiddenKey has a call that is denied because of its key, while a permitted replica runs. That
// another one has stopped is no reason to wait.
func TestWaitingCallForForbiddenKey(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, european, global := startReplicas(t, []string{"us", "eu", "eu"})
		testkit.Must(t, c.Node(2).Stop())
		c.WaitConverged()
		for key := range 100 {
			owner, err := mpreg.Call[int](t.Context(), global.With(mpreg.Key(key)), "pay")
			testkit.Must(t, err)
			if owner == 0 {
				wantOutcomes(t, "a key of the forbidden replica", waiting(european).With(mpreg.Key(key)), "permission_denied")
				return
			}
		}
		t.Fatal("the forbidden replica owns no key")
	})
}

func TestWaitingCallAfterWithdrawal(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, european, _ := startReplicas(t, []string{"us", "eu"})
		c.Node(1).Server().Unregister("pay", "eu")
		c.WaitConverged()
		wantOutcomes(t, "the permitted replica has withdrawn the function", waiting(european), "permission_denied")
	})
}

func TestWaitingCallAfterLossOfForbiddenReplica(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, european, _ := startReplicas(t, []string{"us", ""})
		testkit.Must(t, c.Node(1).Server().SetResources("gpu"))
		c.Node(1).Server().MustRegister("pay", func() int { return 1 }, "eu")
		c.WaitConverged()
		testkit.Must(t, c.Node(1).Stop())
		c.WaitConverged()
		wantOutcomes(t, "the stopped replica had a forbidden resource", waiting(european), "permission_denied")
	})
}

// TestWaitingCallIgnoresStandbys restarts node 1, which has the only permitted replica that is not a standby.
func TestWaitingCallIgnoresStandbys(t *testing.T) {
	for name, replicas := range map[string][]string{
		"permitted standby": {"us", "eu", "eu backup"}, // the caller cannot reach it while the forbidden replica runs
		"forbidden standby": {"us backup", "eu"},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c, european, _ := startReplicas(t, replicas)
				testkit.Must(t, c.Node(1).Stop())
				c.WaitConverged()
				call := testkit.Later(func() (string, error) { return mpreg.Call[string](t.Context(), waiting(european), "pay") })
				testkit.Pass(10 * time.Second)
				c.Node(1).Restart()
				c.Node(1).Server().MustRegister("pay", func() string { return "restarted" }, "eu")
				if got := <-call; got.Value != "restarted" {
					t.Errorf("got %+v, want the result of the restarted replica", got)
				}
			})
		})
	}
}

func TestWaitingCallAfterLossOfStandby(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, european, _ := startReplicas(t, []string{"us", "eu backup"})
		testkit.Must(t, c.Node(1).Stop())
		c.WaitConverged()
		wantOutcomes(t, "the call would be denied even if the standby returned", waiting(european), "permission_denied")
	})
}

func TestOptionalCommandDoesNotWaitForPermittedReplica(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, european, _ := startReplicas(t, []string{"us", "eu"})
		testkit.Must(t, c.Node(1).Stop())
		c.WaitConverged()
		r := mpreg.NewRequest()
		pay := r.Add("pay").Optional(0, -1)
		start := time.Now()
		response, err := waiting(european).Do(t.Context(), r)
		testkit.Must(t, err)
		if got, err := mpreg.Get[int](response, pay); got != -1 || time.Since(start) > 0 {
			t.Errorf("got %d, %v after %v of fake time, want the fallback at once", got, err, time.Since(start))
		}
	})
}
