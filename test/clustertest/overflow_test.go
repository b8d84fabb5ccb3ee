package clustertest_test

import (
	"context"
	"fmt"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/internal/testkit"
	"github.com/mpreg/mpreg/mpregtest"
)

// limitedReplicas returns a cluster in which each node can run 10 calls of f per second. f returns the node's name, which is
// also its loc.
func limitedReplicas(t *testing.T, n int) *mpregtest.Cluster {
	return mpregtest.NewCluster(t, n, mpregtest.Setup(func(i int, s *mpreg.Server) error {
		name := fmt.Sprint("node-", i)
		f := func(ctx context.Context) (string, error) {
			select {
			case <-time.After(200 * time.Millisecond):
				return name, nil
			case <-ctx.Done():
				return "", ctx.Err()
			}
		}
		return s.Register("f", mpreg.Func(f, mpreg.MaxConcurrent(2)), name)
	}))
}

// callAtRate calls f at even intervals, and returns how many calls each node served and how many failed.
func callAtRate(t *testing.T, client *mpreg.Client, perSecond, seconds int) (served map[string]int, failed int) {
	var mu sync.Mutex
	var calls sync.WaitGroup
	served = make(map[string]int)
	for range perSecond * seconds {
		calls.Go(func() {
			node, err := mpreg.Call[string](t.Context(), client, "f")
			mu.Lock()
			defer mu.Unlock()
			if err != nil {
				failed++
				return
			}
			served[node]++
		})
		testkit.Pass(time.Second / time.Duration(perSecond))
	}
	calls.Wait()
	return served, failed
}

// TestSteeredCallsOverflow needs more replicas than one call has attempts.
func TestSteeredCallsOverflow(t *testing.T) {
	for name, option := range map[string]mpreg.CallOption{"key": mpreg.Key("hot"), "prefer": mpreg.Prefer("node-3")} {
		for _, timeout := range []time.Duration{0, 610 * time.Millisecond} {
			t.Run(fmt.Sprint(name, ", timeout ", timeout), func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					client := limitedReplicas(t, 8).Node(0).Server().Client().With(option)
					if timeout > 0 {
						client = client.With(mpreg.Timeout(timeout))
					}
					served, failed := callAtRate(t, client, 56, 10)
					maxFailed := 0
					if timeout > 0 {
						maxFailed = 28 // one in 20, while the coordinator learns how long a queue is too long
					}
					if failed > maxFailed {
						t.Errorf("%d calls failed; served: %v", failed, served)
					}
				})
			})
		}
	}
}

func TestHotKeyKeepsItsProviderBusyAndReturns(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		client := limitedReplicas(t, 4).Node(0).Server().Client().With(mpreg.Key("hot"))
		home, err := mpreg.Call[string](t.Context(), client, "f")
		testkit.Must(t, err)
		if served, _ := callAtRate(t, client, 30, 5); served[home] < 50 {
			t.Errorf("%s had idle slots: %v", home, served)
		}
		if served, _ := callAtRate(t, client, 9, 2); served[home] != 18 {
			t.Errorf("the key did not return to %s: %v", home, served)
		}
	})
}

func TestHotKeyOnOverloadedReplicasIsRarelyRetried(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const perSecond, seconds = 120, 10
		coordinator := limitedReplicas(t, 4).Node(0).Server()
		_, failed := callAtRate(t, coordinator.Client().With(mpreg.Key("hot")), perSecond, seconds)
		if served := perSecond*seconds - failed; served < 40*seconds {
			t.Errorf("only %d calls were served", served)
		}
		if retries := coordinator.Status().Retries; retries > perSecond*seconds/8+120 {
			t.Errorf("%d retries", retries)
		}
	})
}

func TestShortTimeoutsDoNotMoveKeysOfOthers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		client := limitedReplicas(t, 3).Node(0).Server().Client().With(mpreg.Key("k"))
		var impatient sync.WaitGroup
		impatient.Go(func() { callAtRate(t, client.With(mpreg.Timeout(40*time.Millisecond)), 23, 20) })
		if served, failed := callAtRate(t, client.With(mpreg.Timeout(10*time.Second)), 7, 20); len(served) != 1 || failed > 0 {
			t.Errorf("%d calls failed; served: %v", failed, served)
		}
		impatient.Wait()
	})
}

func TestHotKeyWithShortTimeoutRecoversFromSpike(t *testing.T) {
	testkit.Slow(t)
	synctest.Test(t, func(t *testing.T) {
		client := limitedReplicas(t, 8).Node(0).Server().Client().With(mpreg.Key("hot"), mpreg.Timeout(490*time.Millisecond))
		callAtRate(t, client, 240, 3)
		if served, failed := callAtRate(t, client, 48, 20); failed > 48 { // one in 20
			t.Errorf("%d calls failed; served: %v", failed, served)
		}
		callAtRate(t, client, 9, 10)
		if served, _ := callAtRate(t, client, 9, 2); len(served) != 1 {
			t.Errorf("the key did not return to one provider: %v", served)
		}
	})
}
