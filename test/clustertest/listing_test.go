package clustertest_test

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/internal/testkit"
)

func TestListingSendsOnlyWhatIsAsked(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := withResources(t, 3, func(_ int, s *mpreg.Server) {
			for i := range 9 { // enough for one more to stay a pending delta
				s.MustRegister(fmt.Sprint("g", i), func() {})
			}
		})
		type member struct {
			Catalog   string
			Functions []mpreg.FunctionInfo
		}
		want := func(header, value, counts string) []member {
			t.Helper()
			client := c.Node(0).Server().Client().With(mpreg.Header("mpreg.call."+header, value))
			members, err := mpreg.Call[[]member](t.Context(), client, "mpreg.peers")
			var got []int
			for _, m := range members {
				got = append(got, len(m.Functions))
			}
			if fmt.Sprint(got) != counts {
				t.Fatalf("with %s %q, the members have %v functions, want %s: %v", header, value, got, counts, err)
			}
			return members
		}
		want("unknown", "", "[10 10 10]")
		want("catalogs", "*", "[0 0 0]")
		want("prefix", "g", "[9 9 9]")
		shared := want("catalogs", "", "[10 0 0]")[0].Catalog
		want("catalogs", shared, "[0 0 0]")

		c.Node(2).Server().MustRegister("new", func() {})
		testkit.Pass(time.Second)
		want("prefix", "new", "[0 1]")
		both := shared + "," + want("catalogs", shared, "[0 0 11]")[2].Catalog
		want("catalogs", both, "[0 0 0]")

		testkit.Must(t, c.Node(2).Server().Replace("new", func(int) {}))
		testkit.Pass(time.Second)
		want("catalogs", both, "[0 0 11]")
	})
}

func TestActivityOmitsOnlyIdleEntries(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := withResources(t, 1, func(_ int, s *mpreg.Server) {
			s.MustRegister("fails", func() error { return mpreg.Internal })
			s.MustRegister("recent", func() {})
		})
		client := c.Node(0).Server().Client().With(mpreg.Header("mpreg.call.idle", "omit"))
		for _, function := range []string{"f", "fails", "recent"} {
			_, _ = client.Call(t.Context(), function)
		}
		testkit.Pass(2 * time.Minute)
		_, _ = client.Call(t.Context(), "recent")
		got, err := mpreg.Call[[]struct{ Name string }](t.Context(), client, "mpreg.activity", mpreg.Kwargs{"detail": true})
		if want := "[{fails} {recent}]"; fmt.Sprint(got) != want {
			t.Errorf("got %v, %v; want %s", got, err, want)
		}
	})
}
