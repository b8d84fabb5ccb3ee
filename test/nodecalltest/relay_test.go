package nodecalltest_test

import (
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/internal/testkit"
	"github.com/mpreg/mpreg/mpregtest"
)

// separate leaves only the given nodes as relays between storefront and billing.
func (s *shop) separate(relays ...int) {
	s.Partition(append([]int{storefront}, relays...), append([]int{billing}, relays...))
	testkit.Pass(time.Minute)
}

func TestLimitedNodeCannotRelay(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newShop(t, fourServices, onTrial)
		s.separate(reports)
		s.wantCharge("on trial", s.chargeFrom(storefront), "storefront")
		s.wantRecords("on trial", "audit: relay would be refused", "nodes=storefront > reports\n")

		s.reload(enforced)
		_, err := s.chargeFrom(storefront)()
		testkit.WantError(t, "enforced", err, mpreg.Unavailable, mpreg.ExecutedNo, "relay_denied", true)
		s.wantRecords("enforced", "audit: relay refused", "nodes=storefront > reports\n")
	})
}

func TestCallFindsPermittedRelay(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newShop(t, fourServices, enforced)
		s.separate(reports, admin)
		for range 20 { // the order of the relays is random
			s.wantCharge("call", s.chargeFrom(storefront), "storefront")
			s.wantCharge("upload", func() (string, error) { return s.call(s.own(storefront), "charge.upload", one("a")) }, "storefront")
		}
		s.wantRecords("the attempts through reports", "audit: relay refused")
	})
}

// TestCallOutlastsLimitedRelays has a cluster in which most pairs of nodes have no connection, and every relay is limited.
// A dial takes longer than a call waits before it tries a relay.
func TestCallOutlastsLimitedRelays(t *testing.T) {
	testkit.Large(t)
	services := slices.Concat(fourServices[:admin], slices.Repeat([]string{"reports"}, 21))
	for name, cannotBeDialed := range map[string][]int{"storefront dials": {storefront}, "billing dials": {billing}} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s := newShop(t, services, enforced, mpregtest.Seeds(2), mpregtest.Latency(60*time.Millisecond), unreachable(cannotBeDialed...))
				for round := 0; len(s.takeRecords("relay refused")) == 0; round++ { // until the two nodes happen not to monitor each other
					if round == 20 {
						t.Fatal("no call has been relayed")
					}
					testkit.Must(t, s.Node(storefront).Stop())
					s.Node(storefront).Restart()
					s.WaitConverged()
					testkit.Pass(75 * time.Second) // unused connections close
					s.wantCharge("storefront", s.chargeFrom(storefront), "storefront")
				}
			})
		})
	}
}

// TestRollingRestart restarts 30 nodes, of which 25 are limited, while every running node calls billing.
func TestRollingRestart(t *testing.T) {
	testkit.Large(t)
	services := slices.Concat(fourServices, []string{"storefront", "billing"}, slices.Repeat([]string{"reports"}, 24))
	synctest.Test(t, func(t *testing.T) {
		s := newShop(t, services, enforced, mpregtest.Seeds(2), mpregtest.Latency(60*time.Millisecond))
		var calls atomic.Int64
		stops := make([]func(), len(services))
		for i := range services {
			stops[i] = s.startCalling(i, &calls)
		}
		for i := range services {
			stops[i]() // as a service stops its own work before its node
			testkit.Must(t, s.Node(i).Stop())
			s.Node(i).Restart()
			stops[i] = s.startCalling(i, &calls)
			s.WaitConverged()
		}
		for _, stop := range stops {
			stop()
		}
		if got := s.charges.Load(); got != calls.Load() || got == 0 {
			t.Errorf("charge has run %d times, want once for each of the %d permitted calls", got, calls.Load())
		}
		t.Logf("%d permitted calls of charge, %d attempts through a limited relay", calls.Load(), len(s.takeRecords("relay refused")))
	})
}

// startCalling has a node call billing until stop is called, and counts its permitted calls of charge.
func (s *shop) startCalling(node int, calls *atomic.Int64) (stop func()) {
	client := s.own(node)
	service := s.services[node]
	callOnce := func() {
		if _, err := s.call(client, "quote"); err != nil {
			s.t.Errorf("%s on %s calls quote: got %v, want success", service, host(node), err)
		}
		_, err := s.call(client, "charge", "")
		if service == "reports" {
			testkit.WantError(s.t, "reports calls charge", err, mpreg.PermissionDenied, mpreg.ExecutedNo)
			return
		}
		calls.Add(1)
		if err != nil {
			s.t.Errorf("%s on %s calls charge: got %v, want success", service, host(node), err)
		}
	}
	pause := 50 * time.Millisecond
	if service == "reports" {
		pause = time.Second
	}
	stopped := make(chan struct{})
	var caller sync.WaitGroup
	caller.Go(func() {
		for {
			callOnce()
			select {
			case <-stopped:
				return
			case <-time.After(pause):
			}
		}
	})
	return func() {
		close(stopped)
		caller.Wait()
	}
}
