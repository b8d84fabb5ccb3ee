package page

import (
	"bytes"
	"compress/gzip"
	"encoding/json"
	"errors"
	"fmt"
	"io"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/internal/diagnosis"
	"github.com/mpreg/mpreg/internal/health"
)

// The limits of a sample. Replicas share their list of functions, so only registrations with recent calls count for each node.
const (
	maxSampleBytes   = 16 << 20 // before and after decompression
	maxSampleValues  = 500_000  // one can take 2 bytes to send, and hundreds to hold
	maxSampleNodes   = 2000
	maxRegistrations = 500_000 // on all nodes, although replicas share their list
	maxNameBytes     = 1024    // longer ones are cut, because problems repeat them
)

var errTooLarge = errors.New("the cluster is too large for the problem list; use mpreg top")

// readSample decodes a [diagnosis.Sample] in JSON, compressed with gzip.
func readSample(body io.Reader) (*diagnosis.Sample, error) {
	unzipped, err := gzip.NewReader(body)
	if err != nil {
		return nil, fmt.Errorf("invalid sample: %w", err)
	}
	text, err := io.ReadAll(io.LimitReader(unzipped, maxSampleBytes+1))
	if err != nil {
		return nil, fmt.Errorf("invalid sample: %w", err)
	}
	return decodeSample(text)
}

func decodeSample(text []byte) (*diagnosis.Sample, error) {
	if len(text) > maxSampleBytes || countValues(text) > maxSampleValues {
		return nil, errTooLarge
	}
	var encoded struct {
		Nodes    []json.RawMessage      `json:"nodes"`    // a decoded node is large, so they are counted first
		Catalogs [][]mpreg.FunctionInfo `json:"catalogs"` // the lists of functions to which nodes refer
		diagnosis.FollowUp
	}
	if err := json.Unmarshal(text, &encoded); err != nil {
		return nil, fmt.Errorf("invalid sample: %w", err)
	}
	if len(encoded.Nodes) > maxSampleNodes {
		return nil, errTooLarge
	}
	sample := &diagnosis.Sample{Nodes: make([]diagnosis.Node, len(encoded.Nodes)), FollowUp: encoded.FollowUp}
	registrations := 0
	for i, text := range encoded.Nodes {
		node := struct {
			*diagnosis.Node
			Catalog *uint `json:"catalog"` // nil if the member has its own list
		}{Node: &sample.Nodes[i]}
		if err := json.Unmarshal(text, &node); err != nil {
			return nil, fmt.Errorf("invalid sample: %w", err)
		}
		if node.Catalog != nil {
			if *node.Catalog >= uint(len(encoded.Catalogs)) {
				return nil, fmt.Errorf("invalid sample: there is no catalog %d", *node.Catalog)
			}
			node.Member.Functions = encoded.Catalogs[*node.Catalog]
		}
		for _, f := range node.Member.Functions { // the work for a registration grows with its locs and its text
			registrations += 1 + len(f.Locs) + (len(f.Name)+len(f.Signature))/maxNameBytes
		}
		if registrations > maxRegistrations {
			return nil, errTooLarge
		}
		cutNames(node.Node)
	}
	return sample, nil
}

// countValues returns an upper bound of the values in JSON text, apart from the counts in histograms, which are cheap if
// there are no more than a node sends.
func countValues(text []byte) (n int) {
	for part := range bytes.SplitSeq(text, []byte(`"took":[`)) {
		rest := bytes.TrimLeft(part, "0123456789,")
		if bytes.Count(part[:len(part)-len(rest)], []byte(",")) < health.Buckets {
			part = rest
		}
		n += 1 + bytes.Count(part, []byte(",")) + bytes.Count(part, []byte("["))
	}
	return n
}

func cutNames(n *diagnosis.Node) {
	names := []*string{&n.Member.ID, &n.Member.Name, &n.Status.Version}
	for i := range n.Activity {
		names = append(names, &n.Activity[i].Name)
	}
	for _, name := range names {
		*name = (*name)[:min(len(*name), maxNameBytes)]
	}
}
