package clustertest_test

import (
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/internal/atomicfile"
	"github.com/mpreg/mpreg/internal/testkit"
	"github.com/mpreg/mpreg/mpregtest"
)

// crashesAt returns the nonzero counts of recent crashes that s lists, by member ID.
func crashesAt(s *mpreg.Server) map[string]int {
	counts := make(map[string]int)
	for _, m := range s.Members() {
		if m.RecentCrashes > 0 {
			counts[m.ID] = m.RecentCrashes
		}
	}
	return counts
}

func TestRecentCrashes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := mpregtest.NewCluster(t, 3)
		node := c.Node(2)
		expect := func(when string, want map[string]int) {
			t.Helper()
			c.WaitConverged()
			for _, peer := range c.Nodes()[:2] {
				if diff := cmp.Diff(want, crashesAt(peer.Server())); diff != "" {
					t.Errorf("%s, at %s (-want +got):\n%s", when, peer.Name(), diff)
				}
			}
		}
		for range 3 {
			testkit.Must(t, node.Stop())
			node.Restart()
			expect("after a drain", map[string]int{})
		}
		for i := range 3 {
			node.Kill()
			node.Restart()
			expect("after a crash", map[string]int{node.Server().ID(): i + 1})
		}
		node.Kill()
		expect("while it is down", map[string]int{node.Server().ID(): 4})
		node.Restart()
		testkit.Pass(11 * time.Minute)
		expect("much later", map[string]int{})
	})
}

func TestGossipedCertificates(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		issued := time.Now()
		file := testkit.NewCA(t).File // valid for an hour before and after
		c := mpregtest.NewCluster(t, 3, mpregtest.Config(func(i int, cfg *mpreg.Config) {
			if i == 0 {
				cfg.TLSCA = file
			}
		}))
		owner := c.Node(0).Server()
		expect := func(when string) {
			t.Helper()
			testkit.Pass(5 * time.Second)
			want := [2]map[string]time.Time{{"ca": issued.Add(time.Hour)}, {"ca": issued.Add(48 * time.Minute)}}
			for _, node := range c.Nodes() {
				members := node.Server().Members()
				m := members[slices.IndexFunc(members, func(m mpreg.Member) bool { return m.ID == owner.ID() })]
				if diff := cmp.Diff(want, [2]map[string]time.Time{m.Certificates, m.CertificatesDue}); diff != "" {
					t.Errorf("%s, at %s (-want +got):\n%s", when, node.Name(), diff)
				}
			}
			status := owner.Status()
			if diff := cmp.Diff(want, [2]map[string]time.Time{status.Certificates, status.CertificatesDue}); diff != "" {
				t.Errorf("%s, in the status (-want +got):\n%s", when, diff)
			}
		}
		expect("at the start")

		issued = time.Now().Truncate(time.Second)
		testkit.Must(t, atomicfile.Rename(testkit.NewCA(t).File, file))
		expect("after a renewal")

		owner.MustRegister("f", func() {})
		c.Node(2).Kill()
		c.Node(2).Restart()
		expect("after other changes")
	})
}
