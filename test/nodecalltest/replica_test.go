package nodecalltest_test

import (
	"context"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/internal/testkit"
	"github.com/mpreg/mpreg/mpregtest"
)

// twoReplicas has a second node of billing, at the index replica.
var twoReplicas = slices.Concat(fourServices, []string{"billing"})

const replica = 4

// TestForwardingBetweenReplicas has a replica drop charge while calls are on their way, so that it forwards them.
func TestForwardingBetweenReplicas(t *testing.T) {
	const calls = 200
	for _, row := range []struct {
		name, rule string // of billing's own entry
		caller     int
		record     string // shows that a call was forwarded
	}{
		{"permitted", "", storefront, "audit: call allowed"},
		{"permitted, although the replica is limited", "node_call = []", storefront, "audit: relay refused"},
		{"denied", "", reports, "audit: call refused"},
	} {
		t.Run(row.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				file := accessFile("audit = ['charge']", "reports", limit, "billing", row.rule)
				s := newShop(t, twoReplicas, file, mpregtest.Latency(50*time.Millisecond))
				var callers sync.WaitGroup
				for range calls {
					callers.Go(func() {
						sender, err := s.chargeFrom(row.caller)()
						if row.caller == reports {
							testkit.WantError(t, "reports", err, mpreg.PermissionDenied, mpreg.ExecutedNo)
						} else if sender != "storefront" {
							t.Errorf("storefront: got the sender %q and the error %v, want storefront", sender, err)
						}
					})
				}
				synctest.Wait()
				s.Node(replica).Server().Unregister("charge")
				callers.Wait()

				want := map[int]int64{storefront: calls, reports: 0}[row.caller]
				if got := s.charges.Load(); got != want {
					t.Errorf("charge has run %d times, want %d", got, want)
				}
				synctest.Wait()
				forwarded := s.takeRecords("nodes=" + s.services[row.caller] + " > billing")
				if len(forwarded) == 0 || !strings.Contains(forwarded[0], row.record) {
					t.Errorf("got the records %.1q of forwarded calls, want %q", forwarded, row.record)
				}
			})
		})
	}
}

// TestRecomputation loses a large result of billing in the middle of a graph, so that the other replica computes it again.
func TestRecomputation(t *testing.T) {
	for _, caller := range []int{storefront, reports} {
		t.Run(fourServices[caller], func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s := newShop(t, twoReplicas, unrestricted)
				statement := mpreg.Func(func(ctx context.Context) string { return s.charge(ctx, "") + strings.Repeat(" ", 1<<20) }, mpreg.Idempotent())
				gate := make(chan struct{})
				s.Node(replica).Server().MustRegister("statement", statement)
				s.Node(admin).Server().MustRegister("gate", func() { <-gate })
				s.Node(admin).Server().MustRegister("trim", func(text string, _ any) string { return strings.TrimSpace(text) })
				s.WaitConverged()
				r := mpreg.NewRequest()
				last := r.Add("trim", r.Add("statement"), r.Add("gate"))
				graph := testkit.Later(func() (string, error) { return s.do(caller, r, last) })
				synctest.Wait()

				s.Node(replica).Kill()
				s.Node(billing).Server().MustRegister("statement", statement)
				s.reload(enforced)
				s.WaitConverged()
				finish := func() (string, error) {
					close(gate)
					got := <-graph
					return got.Value, got.Err
				}
				if got := s.charges.Load(); got != 1 {
					t.Errorf("statement has run %d times before its result was lost, want once", got)
				}
				if caller == storefront {
					s.wantCharge("the recomputation", finish, "storefront")
					return
				}
				s.wantRejection("the recomputation", finish, mpreg.PermissionDenied)
				s.wantRecords("the recomputation", "audit: call refused", "function=statement", "nodes=reports\n")
			})
		})
	}
}

// TestUnreachableReplicaDelaysCallsOnlyOnce has a replica that storefront can reach only through a limited relay.
func TestUnreachableReplicaDelaysCallsOnlyOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newShop(t, twoReplicas, enforced, mpregtest.Latency(5*time.Millisecond))
		s.Partition([]int{storefront, reports, replica, admin}, []int{billing, reports})
		testkit.Pass(time.Minute)
		failed := 0
		for key := range 100 {
			client := s.own(storefront).With(mpreg.Timeout(time.Second), mpreg.Key(key))
			if _, err := mpreg.Call[string](t.Context(), client, "charge", ""); err != nil {
				failed++
			}
			testkit.Pass(100 * time.Millisecond)
		}
		// Two calls wait for the replica to dial. Three nodes cannot reach it, and each may be due to redial it twice during
		// the calls, at random times. The call that starts such a dial waits for it.
		const most = 2 + 3*2
		if failed > most {
			t.Errorf("%d of 100 calls failed, want at most %d", failed, most)
		}
	})
}
