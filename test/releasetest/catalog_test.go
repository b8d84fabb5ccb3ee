package releasetest_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/internal/testkit"
	"github.com/mpreg/mpreg/internal/testkit/nodetest"
)

// TestCatalogChanges checks that a node follows more changes of another version's catalog than fit into a body, and one
// that is larger than a change in a body may be.
func TestCatalogChanges(t *testing.T) {
	withRelease(t, func(t *testing.T, old, today *version) {
		bothWays(t, old, today, func(t *testing.T, v, other *version) {
			owner := serve(t, v, "owner", settings{})
			peer := serve(t, other, "peer", settings{peers: []*node{owner}})
			client := nodetest.Connect(t, peer.url, mpreg.Timeout(patience))
			worker := testkit.RegisterWorker(t, owner.url, `{"fun":"first"}`)
			awaitListed := func(name string) {
				testkit.Eventually(t, "the peer lists "+name, func() bool {
					list, err := mpreg.Call[[]mpreg.FunctionInfo](t.Context(), client, "mpreg.functions")
					testkit.Must(t, err)
					return slices.ContainsFunc(list, func(f mpreg.FunctionInfo) bool { return f.Name == name })
				})
			}
			for i := range 70 {
				worker.Register(fmt.Sprintf(`{"fun":"f%d"}`, i))
				awaitListed(fmt.Sprint("f", i))
			}
			var large []string
			for i := range 20 {
				large = append(large, fmt.Sprintf(`{"fun":"g%d","doc":"%04000d"}`, i, i))
			}
			worker.Register(strings.Join(large, ","))
			awaitListed("g19")
			worker.Close()
			testkit.Must(t, client.Close())
		})
	})
}

// TestReplicaCatalogs checks that a node gets the functions of each replica, whichever version shares or relays them.
func TestReplicaCatalogs(t *testing.T) {
	doc := strings.Repeat("d", 4000)
	withRelease(t, func(t *testing.T, old, today *version) {
		bothWays(t, old, today, func(t *testing.T, v, other *version) {
			awaitReplicas := func(n *node) {
				client := nodetest.Connect(t, n.url, mpreg.Timeout(patience))
				testkit.Eventually(t, "the node lists both replicas", func() bool {
					members, err := mpreg.Call[[]struct{ Functions []mpreg.FunctionInfo }](t.Context(), client, "mpreg.peers")
					testkit.Must(t, err)
					replicas := 0
					for _, m := range members {
						if slices.ContainsFunc(m.Functions, func(f mpreg.FunctionInfo) bool { return f.Doc == doc }) {
							replicas++
						}
					}
					return replicas == 2
				})
				testkit.Must(t, client.Close())
			}
			first := serve(t, v, "first", settings{})
			second := serve(t, v, "second", settings{peers: []*node{first}})
			for _, n := range []*node{first, second} {
				defer testkit.RegisterWorker(t, n.url, fmt.Sprintf(`{"fun":"shared","doc":%q}`, doc)).Close()
			}
			awaitReplicas(first)
			relay := serve(t, other, "relay", settings{peers: []*node{first}})
			awaitReplicas(relay)
			awaitReplicas(serve(t, today, "newcomer", settings{peers: []*node{relay}}))
		})
	})
}

// TestWeightBesideRelease checks that a released node follows and relays a catalog with a weight, which it cannot merge.
func TestWeightBesideRelease(t *testing.T) {
	withRelease(t, func(t *testing.T, old, today *version) {
		canary := serve(t, today, "canary", settings{weight: "0%"})
		released := serve(t, old, "released", settings{peers: []*node{canary}})
		client := nodetest.Connect(t, released.url, mpreg.Timeout(patience))
		worker := testkit.RegisterWorker(t, canary.url, `{"fun":"first"}`)
		for i := range 70 { // more changes than a node keeps unmerged
			name := fmt.Sprint("f", i)
			worker.Register(fmt.Sprintf(`{"fun":%q,"doc":"%0400d"}`, name, i))
			testkit.Eventually(t, "the released node lists "+name, func() bool {
				list, err := mpreg.Call[[]mpreg.FunctionInfo](t.Context(), client, "mpreg.functions")
				testkit.Must(t, err)
				return slices.ContainsFunc(list, func(f mpreg.FunctionInfo) bool { return f.Name == name })
			})
		}
		released.awaitRoutes(canary)
		later := nodetest.Connect(t, serve(t, today, "later", settings{peers: []*node{released}}).url, mpreg.Timeout(patience))
		testkit.Eventually(t, "a later node lists the weight", func() bool {
			members, err := mpreg.Call[[]mpreg.Member](t.Context(), later, "mpreg.peers")
			testkit.Must(t, err)
			return slices.ContainsFunc(members, func(m mpreg.Member) bool { return m.Name == "canary" && m.Weight == "0%" })
		})
		worker.Close()
		testkit.Must(t, client.Close())
		testkit.Must(t, later.Close())
	})
}
