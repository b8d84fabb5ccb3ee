package engine

import (
	"testing"

	"github.com/mpreg/mpreg/codec"
	"github.com/mpreg/mpreg/internal/engine/enginetest"
	"github.com/mpreg/mpreg/internal/engine/job"
	"github.com/mpreg/mpreg/internal/rpcerr"
	"github.com/mpreg/mpreg/internal/testkit"
	"github.com/mpreg/mpreg/internal/wire"
)

func TestFieldsThatOnlyNodesMaySet(t *testing.T) {
	for _, fromNode := range []bool{false, true} {
		r := enginetest.Request(enginetest.Command("a", "f"))
		r.LeaseThreshold = 1
		r.AuthorizedLocs = []string{"eu"}
		r.VisibleLocs = []string{"eu"}
		origin := job.ClientOrigin("peer", nil, nil)
		if fromNode {
			origin = job.NodeOrigin("peer", "other", r)
		}
		_, err := newEngine(t).Prepare(&origin, r, codec.JSON{}, new(Memory))
		testkit.Must(t, err)
		for field, kept := range map[string]bool{
			"LeaseThreshold": r.LeaseThreshold != 0,
			"AuthorizedLocs": r.AuthorizedLocs != nil,
			"VisibleLocs":    r.VisibleLocs != nil,
		} {
			if kept != fromNode {
				t.Errorf("%s was kept: %t, want %t, because only nodes may set it", field, kept, fromNode)
			}
		}
	}
}

func TestInvalidChainsAreRejected(t *testing.T) {
	first := enginetest.Command("a", "f")
	second := enginetest.Command("b", "f", "a")
	prepareChain := func(change func(*wire.Request, *job.Origin)) error {
		r := enginetest.Request(first, second)
		r.Chain = true
		origin := job.NodeOrigin("peer", "other", r)
		change(r, &origin)
		_, err := newEngine(t).Prepare(&origin, r, codec.JSON{}, new(Memory))
		return err
	}
	testkit.Must(t, prepareChain(func(*wire.Request, *job.Origin) {}))
	for name, change := range map[string]func(*wire.Request, *job.Origin){
		"from a client":     func(_ *wire.Request, o *job.Origin) { *o = job.ClientOrigin("peer", nil, nil) },
		"streamed":          func(r *wire.Request, _ *job.Origin) { r.Stream = true },
		"of one command":    func(r *wire.Request, _ *job.Origin) { r.Commands = r.Commands[:1] },
		"out of order":      func(r *wire.Request, _ *job.Origin) { r.Commands = []wire.Command{second, first} },
		"with two results":  func(r *wire.Request, _ *job.Origin) { r.Return = []string{"a"} },
		"with options":      func(r *wire.Request, _ *job.Origin) { r.Commands[0].Options = &wire.CommandOptions{Key: "k"} },
		"partly authorized": func(r *wire.Request, _ *job.Origin) { r.AuthorizedLocs = []string{} },
	} {
		testkit.WantError(t, "chain "+name, prepareChain(change), rpcerr.InvalidRequest, rpcerr.ExecutedNo)
	}
}

// TestStreamCannotHideMissingShards matters because a stream has no way to report that its input was partial.
func TestStreamCannotHideMissingShards(t *testing.T) {
	for name, r := range map[string]*wire.Request{
		"stream with shards as its input": enginetest.Request(enginetest.AtEach("a", "f", "shard=*"), enginetest.Command("b", "f", "a")),
		"stream from a map":               enginetest.Request(enginetest.Command("a", "f"), enginetest.Map("b", "f", "a")),
	} {
		r.Stream = true
		_, err := newEngine(t).Prepare(new(job.ClientOrigin("peer", nil, nil)), r, codec.JSON{}, new(Memory))
		testkit.WantError(t, name, err, rpcerr.InvalidRequest, rpcerr.ExecutedNo)
	}
}
