package nodecalltest_test

import (
	"context"
	"fmt"
	"iter"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/internal/testkit"
	"github.com/mpreg/mpreg/internal/wire"
)

// TestRelayedAndCoordinatedCallsDiffer sends calls with the same names over one link. Only a relayed call could take
// another path, so only its rejection may invite a retry.
func TestRelayedAndCoordinatedCallsDiffer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newShop(t, fourServices, enforced)
		s.separate(reports)
		client := s.client(reports, "storefront")
		for range 2 {
			s.wantRejection("relayed by reports", s.chargeFrom(storefront), mpreg.Unavailable)
			s.wantRejection("coordinated by reports", func() (string, error) { return s.call(client, "charge", "") }, mpreg.PermissionDenied)
		}
	})
}

// TestRenamedRelayIsLimited renames and limits the entry of a relay whose link stays open.
func TestRenamedRelayIsLimited(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newShop(t, fourServices, unrestricted)
		peer := s.connectScripted(billing, "reports", hellos["node"])
		relay := func() (string, error) { return peer.charge(wire.Request{Via: []string{"storefront"}, Hops: 2}) }
		s.wantCharge("before the reload", relay, "storefront")
		s.reload(strings.Replace(enforced, `name = "reports"`, `name = "analytics"`, 1))
		s.wantRejection("after the reload", relay, mpreg.Unavailable)
		s.wantRecords("after the reload", "nodes=storefront > analytics\n")
	})
}

// TestRefusalsCountAgainstPeer has a peer name another sender in each call. The names must not each get a limit of their
// own in the audit log.
func TestRefusalsCountAgainstPeer(t *testing.T) {
	testkit.Slow(t)
	const calls = 1200 // more than one caller's burst
	synctest.Test(t, func(t *testing.T) {
		s := newShop(t, fourServices, enforced)
		peer := s.connectScripted(billing, "reports", hellos["node"])
		for i := range calls {
			if _, err := peer.charge(wire.Request{Via: []string{fmt.Sprint("sender-", i)}, Hops: 2}); err == nil {
				t.Fatal("reports has charged")
			}
		}
		synctest.Wait()
		if got := len(s.takeRecords("audit: call refused")); got == 0 || got == calls {
			t.Errorf("got %d records of %d refusals, want some to be dropped", got, calls)
		}
	})
}

// TestTightenedRuleEndsStreamOfGraph revokes the second of two functions that one request runs on billing.
func TestTightenedRuleEndsStreamOfGraph(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newShop(t, fourServices, unrestricted)
		s.Node(billing).Server().MustRegister("ticks", func(ctx context.Context, _ string) iter.Seq2[int, error] { return ticks(ctx) })
		socket := s.socket(billing, "reports")
		socket.Send(`{"role":"rpc","u":"1","stream":true,"window":64,` +
			`"cmds":[{"name":"a","fun":"quote"},{"name":"b","fun":"ticks","args":["a"]}]}`)
		if got := socket.Receive(); got.Error != nil {
			t.Fatalf("before the reload: got %s, want an item", got.Text)
		}

		s.reload(enforced)
		for range 10 { // one item per second
			if got := socket.Receive(); got.Error != nil {
				if mpreg.Code(got.Error.Code) != mpreg.PermissionDenied {
					t.Errorf("after the reload: got %s, want permission_denied", got.Text)
				}
				return
			}
		}
		t.Error("the stream has outlived its permission")
	})
}
