package hook

import "slices"

// A Path lists the other nodes that a request has come through. It is immutable. A nil Path means that no other node has
// had the request.
//
// This node has authenticated only the last node. It takes each earlier name on the word of the node after it. So a node
// can invent or omit earlier names, but cannot remove its own.
type Path struct {
	// Nodes has at least one name, first to last. "" stands for one or more nodes that were not identified.
	Nodes []string
	// Relayed reports whether a node has forwarded the request for its coordinator, which could take another path.
	Relayed bool
}

// Sender returns the name of the first node, or "" if p is nil.
func (p *Path) Sender() string {
	if p == nil {
		return ""
	}
	return p.Nodes[0]
}

// HasName reports whether any node of p was identified.
func (p *Path) HasName() bool {
	return slices.ContainsFunc(p.Nodes, func(name string) bool { return name != "" })
}
