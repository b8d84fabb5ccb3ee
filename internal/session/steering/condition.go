package steering

import (
	"encoding/base64"
	"encoding/json"
	"strings"
)

// A condition describes the nodes that a client may move to. Clients carry it from node to node, and a forged one affects
// only its own connection.
type condition struct {
	Cluster   string   `json:"cluster,omitempty"`
	Not       string   `json:"not,omitempty"`        // the ID of the client's current node
	At        []string `json:"at,omitempty"`         // the locs of the following
	Function  string   `json:"function,omitempty"`   // that it must be able to run; then nothing below counts
	Locs      []string `json:"locs,omitempty"`       // required resources
	Nodes     int      `json:"nodes,omitempty"`      // the least that it must see alive, so that it is not cut off
	FewerThan int      `json:"fewer_than,omitempty"` // clients; 0 allows any number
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

// decodeCondition returns the zero condition, which no node meets, if text is malformed.
func decodeCondition(text string) (c condition) {
	data, err := base64.RawURLEncoding.DecodeString(text)
	if err != nil || json.Unmarshal(data, &c) != nil {
		return condition{}
	}
	return c
}

func fitsCondition(locs []string) bool {
	size := 0
	for _, loc := range locs {
		size += len(loc)
	}
	return size <= maxLocBytes
}

// cloneAll copies strings that refer to the memory of a request.
func cloneAll(list []string) (cloned []string) {
	for _, s := range list {
		cloned = append(cloned, strings.Clone(s))
	}
	return cloned
}
