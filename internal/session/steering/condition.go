package steering

import (
	"encoding/base64"
	"encoding/json"
	"strings"
)

// A condition describes the nodes that a client may move to. The client's current node encodes it, the client
// presents it in its handshake with a candidate node, and the candidate tests itself in [Client.Admit]. A condition
// needs no signature, because a forged condition affects only the forger's own connection.
type condition struct {
	// Cluster is the ID of the cluster that the candidate must belong to.
	Cluster string `json:"cluster,omitempty"`
	// Not is the ID of the client's current node, which is no candidate.
	Not string `json:"not,omitempty"`
	// At is the locs (labels) at which Function must run.
	At []string `json:"at,omitempty"`
	// Function is a function that the candidate must provide, or reach a healthy provider of. If it is set, Locs and
	// Nodes are ignored.
	Function string `json:"function,omitempty"`
	// Locs is the resources that the candidate itself must have.
	Locs []string `json:"locs,omitempty"`
	// Nodes is the least number of nodes that the candidate must see alive, which rules out one that is cut off.
	Nodes int `json:"nodes,omitempty"`
	// FewerThan requires the candidate to have fewer clients than this number. Zero allows any number.
	FewerThan int `json:"fewer_than,omitempty"`
	// Worker marks a worker whose node is stopping. Even a busy node accepts it, because its calls would otherwise fail.
	Worker bool `json:"worker,omitempty"`
}

// maxLocBytes limits the locs of a condition, so that a handshake fits the header limits of proxies.
const maxLocBytes = 512

func (c condition) encode() string {
	data, _ := json.Marshal(c) // cannot fail for these types
	return base64.RawURLEncoding.EncodeToString(data)
}

// encodeHome returns the [wire.Move.Home] for a zone, or "" for none.
func encodeHome(locs []string) string {
	if len(locs) == 0 {
		return ""
	}
	return condition{Locs: locs}.encode()
}

// decodeCondition reverses encode. For malformed text it returns the zero condition, which no node meets because it
// names no cluster.
func decodeCondition(text string) (c condition) {
	data, err := base64.RawURLEncoding.DecodeString(text)
	if err != nil || json.Unmarshal(data, &c) != nil {
		return condition{}
	}
	return c
}

// fitsCondition reports whether locs are short enough to be part of a condition.
func fitsCondition(locs []string) bool {
	size := 0
	for _, loc := range locs {
		size += len(loc)
	}
	return size <= maxLocBytes
}

// cloneAll returns a deep copy of list. Strings from a request must be copied to be kept, because its memory is
// reused.
func cloneAll(list []string) (cloned []string) {
	for _, s := range list {
		cloned = append(cloned, strings.Clone(s))
	}
	return cloned
}
