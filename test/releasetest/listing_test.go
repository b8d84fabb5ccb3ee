package releasetest_test

import (
	"strings"
	"testing"

	"github.com/mpreg/mpreg/internal/testkit"
)

// TestFilteredListing has a gateway filter the listing of a released node, which has no access file.
func TestFilteredListing(t *testing.T) {
	eachRelease(t, func(t *testing.T, old, today *version) {
		behind := serve(t, old, "behind", settings{})
		gateway := serveCommand(t, today, "gateway", "--access", accessFile(t), "--peers", behind.url)
		list := func(token string) response {
			return gateway.do(request{"POST /call/mpreg.functions?node=behind", "", "Authorization: Bearer " + token})
		}
		testkit.Eventually(t, "the full listing", func() bool { return strings.Contains(list("node").body, `"name"`) })
		if got := list("billing"); got.status != 200 || strings.TrimSpace(got.body) != "[]" {
			t.Errorf("got status %d: %s", got.status, got.body)
		}
	})
}
