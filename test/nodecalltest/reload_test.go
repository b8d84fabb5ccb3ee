package nodecalltest_test

import (
	"context"
	"iter"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/internal/testkit"
)

func TestReloadAppliesToOpenConnections(t *testing.T) {
	eachNetwork(t, unrestricted, func(s *shop, _ network) {
		s.reload(onTrial)
		s.wantCharge("on trial", s.chargeFrom(reports), "reports")
		s.reload(enforced)
		s.wantRejection("enforced", s.chargeFrom(reports), mpreg.PermissionDenied)
		s.reload(accessFile("", "reports", "node_call = ['charge*']"))
		s.wantCharge("with a matching pattern", s.chargeFrom(reports), "reports")
		s.reload(accessFile("", "reports", "node_call = []"))
		s.wantRejection("with an empty list", s.chargeFrom(reports), mpreg.PermissionDenied)
		s.reload(unrestricted)
		s.wantCharge("without the key", s.chargeFrom(reports), "reports")
	})
}

// TestExpelledNodeGainsNothing deletes the only entry that has the rule, while the other nodes still relay for its node.
func TestExpelledNodeGainsNothing(t *testing.T) {
	eachNetwork(t, enforced, func(s *shop, _ network) {
		for _, name := range []string{"nobody", "somebody"} { // the limit must outlast further reloads
			s.replace(strings.ReplaceAll(unrestricted, "reports", name))
			for range 30 {
				if _, err := s.chargeFrom(reports)(); err == nil {
					s.t.Fatal("reports has charged after its entry was deleted")
				}
				testkit.Pass(100 * time.Millisecond)
			}
		}
		s.wantCharge("storefront", s.chargeFrom(storefront), "storefront")
	})
}

// ticks yields an item every second.
func ticks(ctx context.Context) iter.Seq2[int, error] {
	return func(yield func(int, error) bool) {
		for ctx.Err() == nil && yield(1, nil) {
			select {
			case <-time.After(time.Second):
			case <-ctx.Done():
			}
		}
	}
}

// drain returns the error that ends items.
func drain(items iter.Seq2[int, error]) error {
	for _, err := range items {
		if err != nil {
			return err
		}
	}
	return nil
}

// startEndless starts a stream and an upload through client, and returns their outcomes.
func startEndless(ctx context.Context, client *mpreg.Client) map[string]<-chan testkit.Outcome[any] {
	return map[string]<-chan testkit.Outcome[any]{
		"stream": testkit.Later(func() (any, error) { return nil, drain(mpreg.Stream[int](ctx, client, "ticks")) }),
		"upload": testkit.Later(func() (any, error) { return client.Call(ctx, "drain", ticks(ctx)) }),
	}
}

func TestTightenedRuleEndsStreams(t *testing.T) {
	eachNetwork(t, unrestricted, func(s *shop, _ network) {
		s.Node(billing).Server().MustRegister("ticks", ticks)
		s.Node(billing).Server().MustRegister("drain", drain)
		s.WaitConverged()
		ctx, cancel := context.WithCancel(s.t.Context())
		defer cancel()
		permitted := startEndless(ctx, s.own(storefront))
		limited := startEndless(ctx, s.own(reports))
		synctest.Wait()

		s.reload(onTrial)
		testkit.Pass(10 * time.Second)
		for kind, outcome := range limited {
			if len(outcome) > 0 {
				s.t.Fatalf("the trial has ended the %s of reports: %v", kind, (<-outcome).Err)
			}
		}
		s.reload(enforced)
		testkit.Pass(5 * time.Second)
		for kind, outcome := range limited {
			if len(outcome) == 0 {
				s.t.Fatalf("the %s of reports has outlived its permission", kind)
			}
			testkit.WantError(s.t, "the "+kind+" of reports", (<-outcome).Err, mpreg.PermissionDenied, nil)
		}
		for kind, outcome := range permitted {
			if len(outcome) > 0 {
				s.t.Errorf("the %s of storefront has ended: %v", kind, (<-outcome).Err)
			}
		}
	})
}
