package wire_test

import (
	"bytes"
	"encoding/json"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/mpreg/mpreg/internal/wire"
)

func TestGossipVectors(t *testing.T) {
	runFrames(t, "frame_gossip.json", readGossip, loadGossip, writeGossip)
}

// loadGossip decodes a vector's expected value. It maps the protocol's field names to
// the Go names where they differ.
func loadGossip(t *testing.T, data []byte) *wire.Gossip {
	type record struct {
		wire.Record
		Version uint64 `json:"body"`
	}
	type entry struct {
		wire.DigestEntry
		Version uint64 `json:"body"`
	}
	type gossip struct {
		wire.Gossip
		Records []record        `json:"records"`
		Bodies  []wire.Metadata `json:"bodies"`
		Lacking []string        `json:"lacking"`
		Digest  *struct {
			Buckets uint64  `json:"buckets"`
			Entries []entry `json:"entries"`
		} `json:"digest"`
	}
	in := load[gossip](t, data)
	g := &in.Gossip
	g.Metadata, g.Missing = in.Bodies, in.Lacking
	for _, r := range in.Records {
		r.MetadataVersion = r.Version
		g.Records = append(g.Records, r.Record)
	}
	if in.Digest != nil {
		g.Digest = &wire.Digest{Buckets: in.Digest.Buckets}
		for _, e := range in.Digest.Entries {
			e.MetadataVersion = e.Version
			g.Digest.Entries = append(g.Digest.Entries, e.DigestEntry)
		}
	}
	return g
}

func readGossip(_ wire.FrameHeader, body []byte) (*wire.Gossip, error) {
	return wire.DecodeGossip(body)
}

func writeGossip(f *wire.Frame, _ wire.FrameHeader, g *wire.Gossip) error { return f.Gossip(g) }

// textVector is an entry of catalog.json or delta.json: one part of a node's metadata.
type textVector struct {
	Name    string          `json:"name"`
	Text    hexBytes        `json:"text"`
	Decoded json.RawMessage `json:"decoded"`
	Written hexBytes        `json:"written"` // defaults to Text
	Error   *expectedError  `json:"error"`
}

func (v textVector) name() string { return v.Name }

// runTexts is like runFrames for catalogs and deltas.
func runTexts[T any](t *testing.T, file string, read func(string) (*T, error), write func([]byte, *T) ([]byte, error)) {
	eachVector(t, file, func(t *testing.T, v textVector) {
		got, err := read(string(v.Text))
		if v.Error != nil {
			checkError(t, v.Error, err)
			return
		}
		if err != nil {
			t.Fatal(err)
		}
		if diff := cmp.Diff(pointerTo[T](t, v.Decoded), got, equal); diff != "" {
			t.Errorf("(-want +got):\n%s", diff)
		}
		want := v.Written
		if want == nil {
			want = v.Text
		}
		if written, err := write([]byte("in front"), got); err != nil || !bytes.Equal(written, append([]byte("in front"), want...)) {
			t.Errorf("written, %v:\n got %x\nwant %x", err, written, want)
		}
	})
}

func TestCatalogTextVectors(t *testing.T) {
	runTexts(t, "catalog.json", wire.DecodeCatalog, wire.AppendCatalog)
}

func TestDeltaVectors(t *testing.T) {
	runTexts(t, "delta.json", wire.DecodeDelta, wire.AppendDelta)
}
