package wire_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/mpreg/mpreg/internal/rpcerr"
	"github.com/mpreg/mpreg/internal/wire"
)

func TestOtherRejectionIsNoVersionError(t *testing.T) {
	e := rpcerr.New(rpcerr.InvalidRequest, rpcerr.ExecutedNo, "the node has dialed itself").WithDetail(rpcerr.DetailReason, "self")
	if wire.IsVersionError(e) || wire.IsVersionError(nil) {
		t.Error("got true for another rejection or for nil, want false")
	}
}

func TestCheckVersion(t *testing.T) {
	ofClient := strings.Fields("tags window packed")
	ofNode := strings.Fields("tags window packed input chain authorized-chain resend via") // as the previous release greets a client
	wantRejection := func(h *wire.Hello, parts ...string) {
		t.Helper()
		e := h.CheckVersion()
		lacks := func(part string) bool { return !strings.Contains(e.Message, part) }
		if e == nil || e.Code != rpcerr.InvalidRequest || e.Executed != rpcerr.ExecutedNo || !wire.IsVersionError(e) || slices.ContainsFunc(parts, lacks) {
			t.Errorf("%+v: got %v, want invalid_request with %q", h, e, parts)
		}
	}
	for _, peer := range []struct {
		node, sender string
		features     []string
	}{{"", "the client", ofClient}, {"id", `node "a"`, ofNode}} {
		hello := func(features []string, versions ...int) *wire.Hello {
			return &wire.Hello{Node: peer.node, Name: "a", Versions: versions, Features: features}
		}
		for _, h := range []*wire.Hello{hello(peer.features, 1), hello(nil, 2), hello(nil, 1, 2), hello(nil, 3, 2)} {
			if e := h.CheckVersion(); e != nil {
				t.Errorf("%+v: got %v, want it to be accepted", h, e)
			}
		}
		for i, feature := range peer.features {
			others := slices.Delete(slices.Clone(peer.features), i, i+1)
			wantRejection(hello(others, 1), peer.sender, "too old", `"`+feature+`"`, "upgrade it through 5c0cf2b5")
		}
		if hint := strings.Contains(hello(nil, 1).CheckVersion().Message, "if you wrote it"); hint != (peer.node == "") {
			t.Errorf("%s: got %t for the remedy of a hand-written client, want it only for clients", peer.sender, hint)
		}
		wantRejection(hello(peer.features, 3), peer.sender+" supports [3]", "only [1 2]")
	}
}
