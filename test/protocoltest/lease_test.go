package protocoltest_test

import (
	"strings"
	"testing"
	"time"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/codec"
	"github.com/mpreg/mpreg/internal/testkit"
	"github.com/mpreg/mpreg/internal/testkit/nodetest"
	"github.com/mpreg/mpreg/internal/wire"
)

// TestLeasedToNodesOnly: a node keeps results only for other nodes, which renew
// and release them. A client that asks for a lease gets the result itself,
// because clients could otherwise fill the memory of all nodes. Nor can a
// client use leases as arguments, or have them given out.
func TestLeasedToNodesOnly(t *testing.T) {
	holder := nodetest.Serve(t, mpreg.Config{Name: "holder"})
	testkit.Must(t, holder.Register("make", func(n int) string { return strings.Repeat("x", n) }))
	s := nodetest.Serve(t, mpreg.Config{Name: "s", Peers: []string{holder.URL()}})
	nodetest.Acquainted(t, s, holder)
	p := clientAt(t, s)

	size, err := codec.Encode(codec.JSON{}, 1000)
	testkit.Must(t, err)
	p.send(written(t, func(f *wire.Frame) error {
		return f.Request(1, &wire.Request{
			Commands:       []wire.Command{{Name: "make", Function: "make", Args: []codec.Value{size}}},
			LeaseThreshold: 1, LeaseTTL: 24 * time.Hour,
		})
	}))
	got := p.result(1).Results[0].Value
	if lease := wire.LeaseOf(got); lease != nil || len(got.Bytes()) < 1000 {
		t.Errorf("the client got %.100q, a lease: %v", got.Bytes(), lease != nil)
	}
	status, err := mpreg.Call[mpreg.Status](t.Context(), holder.Client(), "mpreg.status")
	testkit.Must(t, err)
	if status.Leases != (mpreg.LeaseCounts{}) {
		t.Errorf("held for a client: %+v", status.Leases)
	}

	made := &wire.Lease{Node: holder.ID(), Token: wire.Token{1}, Size: 1000}
	p.send(written(t, func(f *wire.Frame) error {
		return f.Request(2, &wire.Request{
			Commands: []wire.Command{{Name: "echo", Function: "echo", Args: []codec.Value{size}}},
			Splices:  []wire.Splice{{Command: "x", Value: made.Value()}},
		})
	}))
	p.rejected(2, mpreg.PermissionDenied, "only nodes")
	p.send(written(t, func(f *wire.Frame) error {
		return f.Request(3, &wire.Request{Fetch: &wire.Fetch{Node: s.ID(), Token: made.Token}})
	}))
	p.rejected(3, mpreg.PermissionDenied, "only nodes")
	p.alive()
}
