package steering

import (
	"slices"
)

// A preference finds the locs (labels) that most of a client's requests prefer, so that the client can move to a
// node that has them. It uses the majority vote of Boyer and Moore, which needs constant memory: a request for the
// candidate raises the lead, any other request lowers it, and a candidate without a lead is replaced.
type preference struct {
	// candidate is the only list of locs that can have a majority.
	candidate []string
	// lead is the votes for the candidate minus the votes against it, since it became the candidate.
	lead int64
	// requests counts all requests since the first one that preferred any locs.
	requests int64
}

// add counts a request. It does not retain locs.
func (p *preference) add(locs []string) {
	p.requests++
	switch {
	case slices.Equal(locs, p.candidate):
		p.lead++
	case p.lead > 0:
		p.lead--
	default:
		p.lead = 1
		p.candidate = cloneAll(locs)
	}
}

// locs returns the candidate if its lead is at least 2 and exceeds half of the requests, and otherwise nil. With
// two competing preferences, that takes more than three quarters of the requests. A client with mixed preferences
// would keep moving if a narrower majority counted.
func (p *preference) locs() []string {
	if p.lead < 2 || p.lead <= p.requests/2 {
		return nil
	}
	return p.candidate
}
