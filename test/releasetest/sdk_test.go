package releasetest_test

import (
	"crypto/sha256"
	"fmt"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/mpreg/mpreg/internal/testkit"
)

// TestSDKsWithReleasedNodes runs today's SDKs, with their CBOR libraries, as callers and workers in a
// cluster that has a released node. Bytes, arrays and streams of several windows must arrive on every route.
func TestSDKsWithReleasedNodes(t *testing.T) {
	want := fmt.Sprintf(`digest %x
array on a node 0.5 -1.25
bytes on a worker fffe6100
array on a worker 0.25 -0.625
nested 3
stream from a node 500
stream from a worker 500
error 2001 yes
`, sha256.Sum256([]byte{0, 'a', 0xfe, 0xff}))

	withRelease(t, func(t *testing.T, old, today *version) {
		a := serve(t, old, "old-node", settings{})
		b := serve(t, today, "new-node", settings{peers: []*node{a}})
		test := func(t *testing.T, in testkit.Interpreter) {
			// The worker's loc is new each time, so that no call goes to one that has just left.
			for _, route := range [][2]*node{{a, a}, {a, b}, {b, a}} {
				caller, executor := route[0], route[1]
				loc := fmt.Sprint(t.Name(), " ", caller.name, " to ", executor.name)
				got := in.Run(t, "testdata/sdk"+in.Extension, caller.url, executor.url, executor.name, loc)
				if diff := cmp.Diff(want, got); diff != "" {
					t.Errorf("from %s to %s (-want +got):\n%s", caller.name, executor.name, diff)
				}
			}
		}
		t.Run("python", func(t *testing.T) { test(t, testkit.Python(t, "cbor2", "numpy")) })
		t.Run("javascript", func(t *testing.T) {
			testkit.NodeModules(t)
			test(t, testkit.NodeJS(t))
		})
		b.leave()
		a.leave()
	})
}
