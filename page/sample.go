package page

import (
	"bytes"
	"compress/gzip"
	"encoding/json"
	"errors"
	"fmt"
	"io"

	"github.com/mpreg/mpreg/internal/diagnosis"
	"github.com/mpreg/mpreg/internal/health"
)

// The limits of a sample. They allow about 30,000 registrations.
const (
	maxSampleBytes  = 16 << 20 // before and after decompression
	maxSampleValues = 500_000  // one can take 2 bytes to send, and hundreds to hold
	maxSampleNodes  = 2000
	maxNameBytes    = 1024 // longer ones are cut, because problems repeat them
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
		Nodes []json.RawMessage `json:"nodes"` // a decoded node is large, so they are counted first
		diagnosis.FollowUp
	}
	if err := json.Unmarshal(text, &encoded); err != nil {
		return nil, fmt.Errorf("invalid sample: %w", err)
	}
	if len(encoded.Nodes) > maxSampleNodes {
		return nil, errTooLarge
	}
	sample := &diagnosis.Sample{Nodes: make([]diagnosis.Node, len(encoded.Nodes)), FollowUp: encoded.FollowUp}
	for i, node := range encoded.Nodes {
		if err := json.Unmarshal(node, &sample.Nodes[i]); err != nil {
			return nil, fmt.Errorf("invalid sample: %w", err)
		}
		cutNames(&sample.Nodes[i])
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
