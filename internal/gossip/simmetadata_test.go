package gossip_test

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/mpreg/mpreg/internal/wire"
)

// change changes what the process offers. With delta it also sends the change alone.
func (p *process) change(delta bool) {
	p.content++
	if !delta {
		p.step(func(now time.Duration) { p.machine.ReplaceMetadata(now, p.metadata()) })
		return
	}
	text := fmt.Sprintf("delta %d %d ", p.serial, p.content) + strings.Repeat("d", 40)
	p.step(func(now time.Duration) { p.machine.UpdateMetadata(now, text) })
}

// metadata returns what the process offers.
func (p *process) metadata() string { return p.w.snapshot(p.serial, p.content) }

// snapshot returns a version of the metadata of a process. Only its first two numbers matter.
func (w *world) snapshot(serial, content int) string {
	s := fmt.Sprintf("body %d %d ", serial, content)
	if w.replicas {
		text, _ := wire.AppendCatalog(nil, &wire.Catalog{Resources: []string{s}, Functions: functionsOf(serial, content)}) // it is within the limits
		return string(text)
	}
	return s + strings.Repeat("b", max(0, w.metadataBytes-len(s)))
}

// functionsOf returns what a process offers in a world of replicas: one of a few lists, which changes with its content.
func functionsOf(serial, content int) []wire.Offer {
	return []wire.Offer{{Name: fmt.Sprint("service", (serial+content)%3), Doc: strings.Repeat("d", wire.MinSharedCatalog)}}
}

// bodyOf returns the numbers in a snapshot, as the text of a world without replicas. shared may be nil.
func bodyOf(snapshot string, shared *wire.SharedFunctions) string {
	catalog, err := wire.DecodeCatalog(snapshot)
	if err != nil {
		return snapshot
	}
	if shared != nil {
		catalog.Functions = shared.Catalog().Functions
	}
	serial, content, _ := contentOf(catalog.Resources, nil)
	if len(catalog.Functions) != 1 || catalog.Functions[0].Name != functionsOf(serial, content)[0].Name {
		return "the functions of another process"
	}
	return catalog.Resources[0]
}

func (w *world) mergeParts(parts []string) (string, error) {
	serial, content, err := contentOf(parts, nil)
	return w.snapshot(serial, content), err
}

// contentOf returns the process serial and the version of its content that the parts of metadata
// add up to: each delta must continue what was before it.
func contentOf(parts []string, shared *wire.SharedFunctions) (serial, content int, err error) {
	for i, part := range parts {
		if i == 0 && !strings.HasPrefix(part, "body") {
			part = bodyOf(part, shared)
		}
		kind, rest, _ := strings.Cut(part, " ")
		first, rest, _ := strings.Cut(rest, " ")
		second, _, _ := strings.Cut(rest, " ")
		l, err1 := strconv.Atoi(first)
		c, err2 := strconv.Atoi(second)
		switch {
		case err1 != nil || err2 != nil:
			return 0, 0, fmt.Errorf("part %d is %.40q", i, part)
		case i == 0 && kind == "body":
		case i > 0 && kind == "delta" && l == serial && c == content+1:
		default:
			return 0, 0, fmt.Errorf("part %d is %.40q after content %d of process %d", i, part, content, serial)
		}
		serial, content = l, c
	}
	return serial, content, nil
}

// cloneGossip returns a copy of g that shares nothing with it that can change.
func cloneGossip(g *wire.Gossip) *wire.Gossip {
	c := *g
	if g.Tick != nil {
		t := *g.Tick
		c.Tick = &t
	}
	c.Records = slices.Clone(g.Records)
	for i := range c.Records {
		c.Records[i].URLs = slices.Clone(c.Records[i].URLs)
		c.Records[i].Deltas = slices.Clone(c.Records[i].Deltas)
	}
	c.Metadata = slices.Clone(g.Metadata)
	for i := range c.Metadata {
		c.Metadata[i].Parts = slices.Clone(c.Metadata[i].Parts)
	}
	c.Summaries = slices.Clone(g.Summaries)
	for i := range c.Summaries {
		c.Summaries[i].Parts = slices.Clone(c.Summaries[i].Parts)
	}
	c.Changes = slices.Clone(g.Changes)
	for i := range c.Changes {
		c.Changes[i].Deltas = slices.Clone(c.Changes[i].Deltas)
	}
	c.Reports, c.Pulls, c.Missing = slices.Clone(g.Reports), slices.Clone(g.Pulls), slices.Clone(g.Missing)
	c.Buckets, c.Wanted = slices.Clone(g.Buckets), slices.Clone(g.Wanted)
	if g.Digest != nil {
		d := *g.Digest
		d.Entries = slices.Clone(d.Entries)
		c.Digest = &d
	}
	return &c
}

// frameBytes returns the bytes of a frame.
func frameBytes(f *wire.Frame) []byte {
	return slices.Concat(f.Parts(nil)...)
}
