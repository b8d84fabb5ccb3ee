package wire_test

import (
	"fmt"
	"strings"

	"pgregory.net/rapid"

	"github.com/mpreg/mpreg/internal/wire"
)

// several draws a list of up to three; an empty one is nil.
func several[T any](t *rapid.T, label string, draw *rapid.Generator[T]) []T {
	var list []T
	for range rapid.IntRange(0, 3).Draw(t, label) {
		list = append(list, draw.Draw(t, label))
	}
	return list
}

var (
	nodeIDs          = rapid.OneOf(rapid.StringMatching(`01[0-9A-Z]{24}`), rapid.StringN(1, -1, wire.MaxNodeID))
	metadataVersions = rapid.Uint64Range(1, wire.MaxMetadataVersion)
	hashes           = rapid.Uint64()

	// rawStrings may contain binary data.
	rawStrings = rapid.Custom(func(t *rapid.T) string { return string(rapid.SliceOf(rapid.Byte()).Draw(t, "bytes")) })
)

var stamps = rapid.Custom(func(t *rapid.T) wire.Stamp {
	return wire.Stamp{
		Incarnation: rapid.Int64Range(1, wire.MaxIncarnation).Draw(t, "incarnation"),
		Version:     rapid.Uint64Range(1, wire.MaxVersion).Draw(t, "version"),
		State:       rapid.SampledFrom([]wire.State{wire.Alive, wire.Dead, wire.Left}).Draw(t, "state"),
	}
})

var records = rapid.Custom(func(t *rapid.T) wire.Record {
	return wire.Record{
		ID: nodeIDs.Draw(t, "id"), Name: rapid.StringN(0, -1, wire.MaxNodeID).Draw(t, "name"),
		URLs:  several(t, "urls", rapid.StringN(1, -1, wire.MaxURL)),
		Stamp: stamps.Draw(t, "stamp"), MetadataVersion: metadataVersions.Draw(t, "body"),
		Deltas: several(t, "deltas", rawStrings),
	}
})

var reports = rapid.Custom(func(t *rapid.T) wire.Report {
	return wire.Report{
		Subject: nodeIDs.Draw(t, "subject"), Stamp: stamps.Draw(t, "stamp"),
		By: nodeIDs.Draw(t, "by"), Hard: rapid.Bool().Draw(t, "hard"),
	}
})

var nodeMetadata = rapid.Custom(func(t *rapid.T) wire.Metadata {
	return wire.Metadata{
		ID: nodeIDs.Draw(t, "id"), Version: metadataVersions.Draw(t, "version"),
		Parts: rapid.SliceOfN(rawStrings, 1, 3).Draw(t, "parts"),
	}
})

var summaries = rapid.Custom(func(t *rapid.T) wire.MetadataSummary {
	digest := rapid.SliceOfN(rapid.Byte(), 32, 32).Draw(t, "functions")
	return wire.MetadataSummary{Metadata: nodeMetadata.Draw(t, "metadata"), Functions: wire.FunctionsDigest(digest)}
})

var digests = rapid.Custom(func(t *rapid.T) *wire.Digest {
	entry := rapid.Custom(func(t *rapid.T) wire.DigestEntry {
		return wire.DigestEntry{Key: hashes.Draw(t, "key"), Stamp: stamps.Draw(t, "stamp"), MetadataVersion: metadataVersions.Draw(t, "body")}
	})
	return &wire.Digest{Buckets: hashes.Draw(t, "buckets"), Entries: several(t, "entries", entry)}
})

var pulls = rapid.Custom(func(t *rapid.T) wire.Pull {
	return wire.Pull{ID: nodeIDs.Draw(t, "id"), Wait: rapid.Bool().Draw(t, "wait"), AcceptsSummary: rapid.Bool().Draw(t, "accepts summary")}
})

var confirmations = rapid.Custom(func(t *rapid.T) wire.Confirmation {
	return wire.Confirmation{ID: nodeIDs.Draw(t, "id"), Version: metadataVersions.Draw(t, "version"), Response: rapid.Bool().Draw(t, "response")}
})

// gossips generates gossip, usually with several sections, that round-trips through a frame.
var metadataChanges = rapid.Map(nodeMetadata, func(m wire.Metadata) wire.Changes {
	return wire.Changes{ID: m.ID, Version: m.Version, Deltas: m.Parts}
})

var gossips = rapid.Custom(func(t *rapid.T) *wire.Gossip {
	g := &wire.Gossip{
		Records:  several(t, "records", records),
		Reports:  several(t, "reports", reports),
		Pulls:    several(t, "pulls", pulls),
		Metadata: several(t, "bodies", nodeMetadata),
		Changes:  several(t, "changes", metadataChanges),
		Sending:  rapid.Uint64Max(2).Draw(t, "sending"),
		Outages:  string(rapid.SliceOfN(rapid.Byte(), 0, 200).Draw(t, "outages")),
		Token:    rapid.StringN(0, 8, -1).Draw(t, "token"),
		Missing:  several(t, "lacking", nodeIDs),
		Wanted:   several(t, "wanted", hashes),

		Summaries:     several(t, "summaries", summaries),
		Confirmations: several(t, "confirmations", confirmations),
	}
	for i := range g.Pulls {
		g.Pulls[i].Base = rapid.Uint64Max(wire.MaxMetadataVersion).Draw(t, "base")
	}
	if rapid.Bool().Draw(t, "ticks") {
		g.Tick = &wire.Tick{
			Root: hashes.Draw(t, "root"), Want: rapid.Bool().Draw(t, "want"), Load: rapid.Uint64Max(1<<63-1).Draw(t, "load"),
		}
	}
	if rapid.Bool().Draw(t, "compares") {
		g.Buckets = rapid.SliceOfN(hashes, wire.GossipBuckets, wire.GossipBuckets).Draw(t, "buckets")
	}
	if rapid.Bool().Draw(t, "digests") {
		g.Digest = digests.Draw(t, "digest")
	}
	return g
})

// fewOffers generates offers with distinct keys from few names and locs, to exercise interning.
var fewOffers = rapid.Custom(func(t *rapid.T) []wire.Offer {
	word := rapid.SampledFrom([]string{"a", "b", "c", "é"})
	var list []wire.Offer
	seen := map[string]bool{}
	for range rapid.IntRange(0, 12).Draw(t, "functions") {
		o := wire.Offer{
			Name: word.Draw(t, "name"), Locs: several(t, "locs", word), Signature: signatures(rapid.OneOf(rapid.Just(""), word)).Draw(t, "signature"),
			Doc: rapid.OneOf(rapid.Just(""), word).Draw(t, "doc"), Idempotent: rapid.Bool().Draw(t, "idempotent"),
			Slots: rapid.Uint16().Draw(t, "slots"),
		}
		if key := fmt.Sprintf("%q %q", o.Name, o.Locs); !seen[key] {
			seen[key] = true
			list = append(list, o)
		}
	}
	return list
})

var offers = rapid.Custom(func(t *rapid.T) wire.Offer {
	return wire.Offer{
		Name: names.Draw(t, "name"), Locs: stringLists.Draw(t, "locs"), Signature: signatures(rapid.String()).Draw(t, "signature"),
		Declared: rapid.Bool().Draw(t, "declared"),
		Doc:      rapid.String().Draw(t, "doc"), Idempotent: rapid.Bool().Draw(t, "idempotent"),
		Slots:       rapid.Uint16().Draw(t, "slots"),
		Fingerprint: rapid.Uint32().Draw(t, "fingerprint"),
		Names:       rapid.Uint8().Draw(t, "names"),
		Input:       wire.OfferInput(rapid.Uint16Max(1<<11-1).Draw(t, "input")),
	}
})

// catalogs generates catalogs that round-trip.
var catalogs = rapid.Custom(func(t *rapid.T) *wire.Catalog {
	if rapid.Bool().Draw(t, "any") {
		return &wire.Catalog{Resources: stringLists.Draw(t, "resources"), Functions: several(t, "offers", offers)}
	}
	return &wire.Catalog{Resources: several(t, "resources", rapid.SampledFrom([]string{"a", "b"})), Functions: fewOffers.Draw(t, "offers")}
})

var deltas = rapid.Custom(func(t *rapid.T) *wire.Delta {
	d := &wire.Delta{Added: fewOffers.Draw(t, "added"), SetsResources: rapid.Bool().Draw(t, "sets resources")}
	if d.SetsResources {
		d.Resources = stringLists.Draw(t, "resources")
	}
	for _, o := range fewOffers.Draw(t, "removed") {
		d.Removed = append(d.Removed, wire.OfferKey{Name: o.Name, Locs: o.Locs})
	}
	return d
})

// signatures omits the leading spaces of texts, which no signature has: one marks a declared signature.
func signatures(texts *rapid.Generator[string]) *rapid.Generator[string] {
	return rapid.Map(texts, func(s string) string { return strings.TrimLeft(s, " ") })
}
