package steering

import (
	"slices"
)

// A preference finds the locs that most of a client's requests prefer, by the majority vote of Boyer and Moore.
type preference struct {
	candidate []string
	lead      int64 // of the candidate over all others
	requests  int64 // since the first one that preferred anything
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

// locs returns what more than three quarters of the requests prefer, or nil. A client with mixed preferences would keep
// moving if a narrower majority counted.
func (p *preference) locs() []string {
	if p.lead < 2 || p.lead <= p.requests/2 {
		return nil
	}
	return p.candidate
}
